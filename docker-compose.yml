# A router and three servers. `make up` starts it; so does `docker compose up -d --build`. Settings are kept
# in a file .env beside this one.
# It keeps to what both docker-compose 1.29.2 and the compose plugin take. No order of start matters:
# servers dial the router until it is there.

x-common: &common
  restart: unless-stopped
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  stop_grace_period: 15s # the programs take 10 s at most
  ulimits: {nofile: 16384} # 10,000 clients, and 2,048 for the router itself
  logging:
    driver: json-file
    options: {max-size: "10m", max-file: "3"}

x-server: &server
  <<: *common
  image: ds-server:local
  build:
    context: .
    dockerfile: Dockerfile.server
    args: &args
      GO_IMAGE: "${GO_IMAGE:-golang:1.26-bookworm}"
      GOPROXY: "${GOPROXY:-}"
  mem_limit: 1g
  healthcheck: &health
    test: ["CMD", "/server", "healthcheck"]
    interval: "${DS_HEALTH_INTERVAL:-5m}" # each check starts a program
    timeout: 1h # it waits while a volume is opened, and for an answer 2 s
    retries: 1
    start_period: 10s

services:
  router:
    <<: *common
    image: ds-router:local
    build:
      context: .
      dockerfile: Dockerfile.router
      args: *args
    # Those that are set in .env or in the shell are passed on; the program has the defaults.
    environment:
      - DS_ADOPT
      - DS_ALONE
      - DS_ANSWER_BUDGET
      - DS_AWAY_AFTER
      - DS_BUFFER_CAP
      - DS_DATABASES
      - DS_DEADLINE
      - DS_DUPLICATION
      - DS_DURABILITY
      - DS_GIVE_UP
      - DS_HEARTBEAT
      - DS_JOURNAL_BUDGET
      - DS_LARGE_BUDGET
      - DS_LOG
      - DS_LOG_LEVEL
      - DS_MAXMEMORY
      - DS_MAXMEMORY_POLICY
      - DS_MAX_CLIENTS
      - DS_MAX_KEY
      - DS_MAX_VALUE
      - DS_NUMBER_OF_SERVERS
      - DS_PROTECTED_MODE
      - DS_READ
      - DS_REQUIREPASS
      - DS_SCRIPT_BYTES
      - DS_SCRIPT_OPERATIONS
      - DS_SCRUB_INTERVAL
      - DS_SCRUB_RATE
      - DS_SLOW_AFTER
      - DS_SLOW_CLEAN
      - DS_SWEEP
      - DS_SWEEP_INTERVAL
      - DS_SYNC_INTERVAL
      - DS_TABLE_BUDGET
      - DS_TLS_AUTH_CLIENTS
      - DS_TLS_CA_CERT_FILE
      - DS_TLS_CERT_FILE
      - DS_TLS_KEY_FILE
      - DS_TLS_LINKS
      - DS_TLS_PORT
      - DS_USERS_FILE
    ports:
      - "${DS_BIND:-127.0.0.1}:${DS_PORT:-6379}:6379"
      - "${DS_BIND:-127.0.0.1}:${DS_OPS_PORT:-8400}:8400"
      - "${DS_BIND:-127.0.0.1}:${DS_TLS_PORT:-}:${DS_TLS_PORT:-6380}" # without TLS any free port, where nobody listens
    volumes: ["router:/data", "secret:/secret", "private:/private"]
    mem_limit: "${DS_ROUTER_MEMORY:-1g}"
    healthcheck:
      <<: *health
      test: ["CMD", "/router", "healthcheck"]

  server-0:
    <<: *server
    environment: ["DS_ROUTER=router:7400", DS_NUMBER=0, DS_MAX_MEMORY, DS_TLS_LINKS, DS_LOG, DS_LOG_LEVEL]
    volumes: ["server-0:/data", "secret:/secret:ro"]

  server-1:
    <<: *server
    environment: ["DS_ROUTER=router:7400", DS_NUMBER=1, DS_MAX_MEMORY, DS_TLS_LINKS, DS_LOG, DS_LOG_LEVEL]
    volumes: ["server-1:/data", "secret:/secret:ro"]

  server-2:
    <<: *server
    environment: ["DS_ROUTER=router:7400", DS_NUMBER=2, DS_MAX_MEMORY, DS_TLS_LINKS, DS_LOG, DS_LOG_LEVEL]
    volumes: ["server-2:/data", "secret:/secret:ro"]

volumes:
  secret: # the router makes one at its first start; whoever knows it can be a server
  private: # TLS keys and users, which servers must not read
  router:
  server-0:
  server-1:
  server-2:
