# Override for docker-compose.yml: routes the link of server 2 through a fault proxy.
# Tests set the proxy's rules through its control port.

services:
  proxy:
    image: ds-chaos-proxy:local
    restart: unless-stopped
    read_only: true
    cap_drop: [ALL]
    ports: ["127.0.0.1:${DS_CHAOS_PROXY_PORT:?}:8474"]

  server-2:
    environment: {DS_ROUTER: "proxy:7400"}
