# The routers' ops ports follow DS_BIND while DS_OPS_BIND is unset. docker-compose 1.29 has no nested defaults, so
# the path selects this file, as ../ports.yml explains.
services:
  router:
    ports: ["${DS_BIND:-127.0.0.1}:${DS_OPS_PORT:-8400}:8400"]
  router-1:
    ports: ["${DS_BIND:-127.0.0.1}:${DS_OPS_PORT_1:-}:8400"] # by default any free port
  router-2:
    ports: ["${DS_BIND:-127.0.0.1}:${DS_OPS_PORT_2:-}:8400"] # by default any free port
