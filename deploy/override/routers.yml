# While DS_OVERRIDE_CHECKED is unset, the routers look for an override file that Compose has skipped. Otherwise
# checked/routers.yml applies; ../ports/ports.yml explains how the path selects the file.
# A service extends only one other, so both files also pass on the routers' ports. That includes the first
# router's, because docker-compose 1.29 applies only the last file's `extends`.
services:
  router: &check
    environment: {DS_COMPOSE_DIR: /compose}
    volumes: ["../..:/compose:ro"]
    extends: {file: "../ports/tls/${DS_TLS_PORT:-.}/../ports.yml", service: router}
  router-1:
    <<: *check
    extends: {file: "../ports/tls/${DS_TLS_PORT:-.}/../ports.yml", service: router-1}
  router-2:
    <<: *check
    extends: {file: "../ports/tls/${DS_TLS_PORT:-.}/../ports.yml", service: router-2}
