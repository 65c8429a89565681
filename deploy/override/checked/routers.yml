# ../routers.yml without the check. The first router stays as it is, so adding a server does not restart it.
services:
  router:
    extends: {file: "../../ports/tls/${DS_TLS_PORT:-.}/../ports.yml", service: router}
  router-1:
    extends: {file: "../../ports/tls/${DS_TLS_PORT:-.}/../ports.yml", service: router-1}
  router-2:
    extends: {file: "../../ports/tls/${DS_TLS_PORT:-.}/../ports.yml", service: router-2}
