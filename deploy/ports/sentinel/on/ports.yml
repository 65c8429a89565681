# The routers' Sentinel ports, published only with DS_SENTINEL=26379. Each must be 20000 above its router's
# published client port, because that is how the routers announce it.
services:
  router:
    extends: {file: "../../ops/bind/${DS_OPS_BIND:-.}/../ports.yml", service: router}
    ports: ["${DS_BIND:-127.0.0.1}:${DS_SENTINEL_PORT:-26379}:26379"]
  router-1:
    extends: {file: "../../ops/bind/${DS_OPS_BIND:-.}/../ports.yml", service: router-1}
    ports: ["${DS_BIND:-127.0.0.1}:${DS_SENTINEL_PORT_1:-26380}:26379"]
  router-2:
    extends: {file: "../../ops/bind/${DS_OPS_BIND:-.}/../ports.yml", service: router-2}
    ports: ["${DS_BIND:-127.0.0.1}:${DS_SENTINEL_PORT_2:-26381}:26379"]
