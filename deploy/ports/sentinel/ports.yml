# No Sentinel ports are published while DS_SENTINEL is unset. ../ports.yml explains how.
services:
  router:
    extends: {file: "../ops/bind/${DS_OPS_BIND:-.}/../ports.yml", service: router}
  router-1:
    extends: {file: "../ops/bind/${DS_OPS_BIND:-.}/../ports.yml", service: router-1}
  router-2:
    extends: {file: "../ops/bind/${DS_OPS_BIND:-.}/../ports.yml", service: router-2}
