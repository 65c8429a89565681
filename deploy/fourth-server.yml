# Adds a fourth server. Start it, then rebalance:
#     echo COMPOSE_FILE=docker-compose.yml:deploy/fourth-server.yml >> .env && deploy/compose up -d
#     deploy/dsctl resize 4 --wait
# With three routers, append :deploy/fourth-server.yml to the existing COMPOSE_FILE instead.
# To remove the server, run `deploy/dsctl resize 3 --wait` before you stop it.
#
# Once COMPOSE_FILE is set, Compose ignores docker-compose.override.yml, where stores of release 0.3.0 have their
# password. A Compose file cannot test whether that file exists, so the routers look for it.
# See "Override files" in docs/upgrading.md.
services:
  router:
    extends: {file: "deploy/override/checked/${DS_OVERRIDE_CHECKED:-.}/../routers.yml", service: router}
  server-3:
    extends: {file: docker-compose.yml, service: server-0}
    # The list serves one router or three: a server skips the names that do not resolve.
    environment: ["DS_ROUTER=router:7400,router-1:7400,router-2:7400", DS_NUMBER=3]
    volumes: ["server-3:/data"]

volumes: {server-3: }
