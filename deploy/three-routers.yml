# Two more routers, so that the loss of any one ends nothing:
#     echo COMPOSE_FILE=docker-compose.yml:deploy/three-routers.yml >> .env && deploy/compose up -d
# This is to try it on one machine. Clients on the network of the stack use redis:6379, which is all three;
# those of this host any of the three ports. A store that is there is taken in. deploy/compose applies what
# docker-compose.override.yml says of the router to all three, unless that file names router-1 itself (it must, if
# it publishes ports). Plain Compose ignores the override once COMPOSE_FILE is set: if you call it directly, name
# all three routers in the override, and append :docker-compose.override.yml to the list.
x-router: &router
  image: ds-router:local
  restart: unless-stopped
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  stop_grace_period: 15s
  ulimits: {nofile: 16384}
  mem_limit: "${DS_ROUTER_MEMORY:-1g}"
  networks: {default: {aliases: [redis]}}
  logging:
    driver: json-file
    options: {max-size: "10m", max-file: "3"}
  healthcheck:
    test: ["CMD", "/router", "healthcheck"]
    interval: "${DS_HEALTH_INTERVAL:-5m}"
    timeout: 1h
    retries: 1
    start_period: 10s

x-settings: &settings
  DS_ROUTERS: "router:7500,router-1:7500,router-2:7500"
  # Those of docker-compose.yml: each router may come to lead.
  DS_ADOPT:
  DS_ANSWER_BUDGET:
  DS_AWAY_AFTER:
  DS_BUFFER_CAP:
  DS_DATABASES:
  DS_DEADLINE:
  DS_DUPLICATION:
  DS_DURABILITY:
  DS_GIVE_UP:
  DS_HEARTBEAT:
  DS_JOURNAL_BUDGET:
  DS_LARGE_BUDGET:
  DS_LOG:
  DS_LOG_LEVEL:
  DS_MAXMEMORY:
  DS_MAXMEMORY_POLICY:
  DS_MAX_CLIENTS:
  DS_MAX_KEY:
  DS_MAX_VALUE:
  DS_NUMBER_OF_SERVERS:
  DS_PROTECTED_MODE:
  DS_READ:
  DS_REQUIREPASS:
  DS_SCRIPT_BYTES:
  DS_SCRIPT_OPERATIONS:
  DS_SCRUB_INTERVAL:
  DS_SCRUB_RATE:
  DS_SLOW_AFTER:
  DS_SLOW_CLEAN:
  DS_SWEEP:
  DS_SWEEP_INTERVAL:
  DS_SYNC_INTERVAL:
  DS_TABLE_BUDGET:
  DS_TLS_AUTH_CLIENTS:
  DS_TLS_CA_CERT_FILE:
  DS_TLS_CERT_FILE:
  DS_TLS_KEY_FILE:
  DS_TLS_LINKS:
  DS_TLS_PORT:
  DS_USERS_FILE:

x-server: &server
  environment: {DS_ROUTER: "router:7400,router-1:7400,router-2:7400"}

services:
  router:
    networks: {default: {aliases: [redis]}}
    environment: {<<: *settings, DS_MEMBER: "0"}
  router-1:
    <<: *router
    environment: {<<: *settings, DS_MEMBER: "1"}
    ports:
      - "${DS_BIND:-127.0.0.1}:${DS_PORT_1:-6380}:6379"
      - "${DS_BIND:-127.0.0.1}:${DS_OPS_PORT_1:-}:8400" # by default any free port
    volumes: ["router-1:/data", "secret:/secret", "private:/private"]
  router-2:
    <<: *router
    environment: {<<: *settings, DS_MEMBER: "2"}
    ports:
      - "${DS_BIND:-127.0.0.1}:${DS_PORT_2:-6381}:6379"
      - "${DS_BIND:-127.0.0.1}:${DS_OPS_PORT_2:-}:8400" # by default any free port
    volumes: ["router-2:/data", "secret:/secret", "private:/private"]
  server-0: *server
  server-1: *server
  server-2: *server

volumes: {router-1: , router-2: }
