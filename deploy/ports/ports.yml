# The Compose files extend these services when DS_TLS_PORT is unset, and those of tls/ports.yml when it is set.
#
# docker-compose 1.29 has no conditionals, so the path selects the file. Compose simplifies
# deploy/ports/tls/${DS_TLS_PORT:-.}/../ports.yml before opening it:
#     deploy/ports/tls/6390/../ports.yml  is  deploy/ports/tls/ports.yml
#     deploy/ports/tls/./../ports.yml     is  deploy/ports/ports.yml
# Both files add the Sentinel ports in the same way, if DS_SENTINEL is set. Those add the ops ports, whose
# address depends on DS_OPS_BIND.
services:
  router:
    extends: {file: "sentinel/on/${DS_SENTINEL:-.}/../ports.yml", service: router}
  router-1:
    extends: {file: "sentinel/on/${DS_SENTINEL:-.}/../ports.yml", service: router-1}
  router-2:
    extends: {file: "sentinel/on/${DS_SENTINEL:-.}/../ports.yml", service: router-2}
