# The Compose files extend these services when DS_TLS_PORT is unset, and those of tls/ports.yml when it is set.
#
# docker-compose 1.29 has no conditionals, so the path selects the file. Compose simplifies
# deploy/ports/tls/${DS_TLS_PORT:-.}/../ports.yml before opening it:
#     deploy/ports/tls/6390/../ports.yml  is  deploy/ports/tls/ports.yml
#     deploy/ports/tls/./../ports.yml     is  deploy/ports/ports.yml
services:
  router: {ports: []}
  router-1: {ports: []}
  router-2: {ports: []}
