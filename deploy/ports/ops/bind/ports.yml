# The routers' ops ports when DS_OPS_BIND is set. ../../ports.yml explains how.
services:
  router:
    ports: ["${DS_OPS_BIND}:${DS_OPS_PORT:-8400}:8400"]
  router-1:
    ports: ["${DS_OPS_BIND}:${DS_OPS_PORT_1:-}:8400"] # by default any free port
  router-2:
    ports: ["${DS_OPS_BIND}:${DS_OPS_PORT_2:-}:8400"] # by default any free port
