# The routers' TLS ports, published only when DS_TLS_PORT is set. ../ports.yml explains how.
services:
  router:
    ports: ["${DS_BIND:-127.0.0.1}:${DS_TLS_PORT}:${DS_TLS_PORT}"]
  router-1:
    ports: ["${DS_BIND:-127.0.0.1}:${DS_TLS_PORT_1:-}:${DS_TLS_PORT}"] # by default any free port
  router-2:
    ports: ["${DS_BIND:-127.0.0.1}:${DS_TLS_PORT_2:-}:${DS_TLS_PORT}"] # by default any free port
