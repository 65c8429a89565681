# One router and one server per host; see docs/installation.md. Set DS_NUMBER in .env to the number of the host.
# Both use the host's network, so its firewall controls access to them.
version: "3.8"

x-common: &common
  network_mode: host
  restart: unless-stopped
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  stop_grace_period: 15s
  ulimits: {nofile: 16384}
  logging:
    driver: json-file
    options: {max-size: "10m", max-file: "3"}

# Check every 2 s until the first success; after that /throttle waits a minute between checks.
x-health: &health {interval: 2s, timeout: 1h, retries: 2, start_period: 10s}

services:
  router:
    <<: *common
    image: ds-router:local
    healthcheck: {<<: *health, test: ["CMD", "/throttle", "1m", "/router", "healthcheck"]}
    env_file: router.env
    environment: {DS_MEMBER: "$DS_NUMBER"}
    volumes: ["router:/data", "./key:/secret/key:ro"]

  server:
    <<: *common
    image: ds-server:local
    healthcheck: {<<: *health, test: ["CMD", "/throttle", "1m", "/server", "healthcheck"]}
    env_file: server.env
    environment: [DS_NUMBER, DS_ZONE, "DS_OPS=:8401"]
    volumes: ["server:/data", "./key:/secret/key:ro"]

volumes: {router: , server: }
