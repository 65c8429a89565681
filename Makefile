# Everything a person or a script does with this repository. Bare `make` lists it.
SHELL := /bin/bash
.DEFAULT_GOAL := help
.PHONY: help up down demo test redis-suite compat clients e2e chaos mixed soak processes sim fuzz bench lint images release

STATICCHECK := honnef.co/go/tools/cmd/staticcheck@v0.8.2
SEEDS ?= 2000
GO_IMAGE ?= golang:1.26-bookworm
export GO_IMAGE
FUZZTIME ?= 60s

help: # Lists the targets
	@sed -nE 's/^([a-z0-9-]+):[^#]*# (.*)/make \1\t\2/p' $(MAKEFILE_LIST) | expand -t 18

up: # Builds and starts a router and three servers; waits until all are in sync
	@deploy/up.sh

down: # Stops the stack and keeps the volumes (VOLUMES=1 removes them)
	@deploy/compose down $(if $(VOLUMES),--volumes)

demo: images # Writes the Go sources through a router while servers die; reads every file back from each copy
	@go run ./chaos --no-build --scenario both --duration 30s --files "$$(go env GOROOT)/src"

test: # Runs every test: vet, unit, embed and, where Docker is, e2e and chaos
	@deploy/test.sh

redis-suite: # Runs Redis' own tests against stores (1 minute); their sources come as a Debian package
	@deploy/needs.sh tcl redis-tools
	DS_REDIS_SOURCE=$$(deploy/redis-source.sh) go test -count=1 -parallel 6 -timeout 10m -v -run RedisSuite ./internal/test/rediscompat

compat: # Holds today's code to every release: volumes, links, Go packages, names
	@deploy/compat.sh

clients: # Runs applications' jobs with a dozen libraries, against a store and a redis-server
	@deploy/needs.sh redis-server $$(sed -nE 's/.*packages: "([^"]+)".*/\1/p' internal/test/rediscompat/clients_test.go)
	DS_CLIENTS=all go test -count=1 -timeout 10m -v -run Clients ./internal/test/rediscompat

e2e: images # Runs the stories on real containers (under 5 minutes)
	E2E_BUILD=0 go test -count=1 -timeout 10m -v ./e2e/...

chaos: images # Kills servers and the router under load; SEED= SCENARIO= DURATION=
	go run ./chaos --no-build $(if $(SEED),--seed $(SEED)) $(if $(SCENARIO),--scenario $(SCENARIO)) $(if $(DURATION),--duration $(DURATION))

mixed: # Overlaps faults on real processes; judges safety, liveness and probes; SEED= FAULTS= DURATION= (30m)
	go run ./chaos/mixed $(if $(SEED),--seed $(SEED)) $(if $(FAULTS),--faults $(FAULTS)) $(if $(DURATION),--duration $(DURATION))

soak: # Fails if memory, descriptors, goroutines, disk or p99 grow under steady load; DURATION= (60m)
	go run ./chaos/soak $(if $(DURATION),--duration $(DURATION))

processes: # Breaks real processes on the loopback (2 minutes); DURATION= for each story, RACE=1
	go test $(if $(RACE),-race) -count=1 -timeout 0 -v ./internal/test/integration $(if $(DURATION),-for $(DURATION))

sim: # Runs the deterministic simulator; SEEDS=200000 for a long campaign
	go run ./internal/test/sim/run -seeds $(SEEDS) $(if $(FIRST),-first $(FIRST))

fuzz: # Runs each fuzz target for FUZZTIME (60s); what it finds lies in testdata/fuzz from then on
	@set -o pipefail; grep -roE '^func Fuzz[A-Za-z]+' --include='*_test.go' internal | sort | while IFS=: read -r file name; do \
		echo "== $${name#func }"; go test -run '^$$' -fuzz "^$${name#func }$$" -fuzztime $(FUZZTIME) -fuzzminimizetime 5s "./$${file%/*}" </dev/null || exit 1; done

planted: # Demands that the simulator catches every planted bug; rewrites their table
	overlay=$$(internal/test/planted/overlay.sh) && \
		go test -count=1 -v -overlay "$$overlay" -timeout 10m ./internal/test/sim -run TestPlanted && \
		go test -count=1 -v -overlay "$$overlay" -timeout 30m ./internal/test/sim/campaign -run 'TestPlanted$$' -rewrite

bench: # Measures the store beside Redis, then runs the benchmarks (under 15 minutes); quick: go run ./internal/test/bench -quick
	@deploy/needs.sh redis-server
	go run ./internal/test/bench
	go test -run '^$$' -bench . -benchmem ./internal/...

lint: # Runs gofmt, vet, staticcheck and the repository's own rules
	@test -z "$$(gofmt -l . | tee /dev/stderr)" || { echo 'gofmt these files' >&2; exit 1; }
	go vet ./...
	go run $(STATICCHECK) ./...
	go test -count=1 ./internal/test/lint/

images: # Builds the images ds-router:local and ds-server:local
	@deploy/images.sh

release: # Writes the files of the release that the tag of this commit names to dist
	@deploy/release.sh
