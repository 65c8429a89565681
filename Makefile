# The commands of this repository. `make` without a target lists them.
SHELL := /bin/bash
.DEFAULT_GOAL := help
.PHONY: help up down demo deps check test test-integration test-sim test-compat test-e2e test-kubernetes test-all lint lint-chart vulncheck
.PHONY: redis-suite compat clients e2e chaos mixed soak processes sim fuzz planted bench bench-cpu losses screenshot images release s3-server test-reporter

STATICCHECK := honnef.co/go/tools/cmd/staticcheck@v0.8.2
GOVULNCHECK := golang.org/x/vuln/cmd/govulncheck@v1.11.0
HELM := helm.sh/helm/v4/cmd/helm@v4.3.3
VERSITYGW := github.com/versity/versitygw/cmd/versitygw@v1.12.0
GOTESTSUM := gotest.tools/gotestsum@v1.13.0
SEEDS ?= 2000
GO_IMAGE ?= golang:1.27-bookworm
export GO_IMAGE
FUZZTIME ?= 60s
SOAK_PHASES := steady,sessions,operations,idle,image
# The settings of deploy/test.sh, so that both share the build cache.
BUILD_ENV = GOGC=400 CGO_ENABLED=0 GOFLAGS="$$(go env GOFLAGS) -trimpath"
# Runs a command whose syncs take no time, as deploy/test.sh does.
NOSYNC := go run ./internal/test/nosync

# Helm, versitygw and Kubernetes are built once, and without optimization, which is faster.
TOOLS := $(or $(XDG_CACHE_HOME),$(HOME)/.cache)/distributedstorage
HELM_DIR := $(TOOLS)/$(notdir $(HELM))
VERSITYGW_DIR := $(TOOLS)/$(notdir $(VERSITYGW))
GOTESTSUM_DIR := $(TOOLS)/$(notdir $(GOTESTSUM))
TOOL_FLAGS := -gcflags=all='-N -l -dwarf=false'
KUBE_VERSION = $(shell sed -n 's,^[[:space:]]*k8s.io/kubernetes ,,p' internal/test/kubernetes/go.mod)
KUBE_PACKAGES = etcd-server containerd runc iptables iproute2 containernetworking-plugins dnsmasq-base busybox-static jq openssl

# The Debian packages of the test tiers, and those of all client libraries.
PACKAGES_OF = $(shell sed -nE 's/.*packages: "([^"]+)".*/\1/p' internal/test/rediscompat/$(1))
TIER_PACKAGES = gcc libc6-dev redis-server redis-tools strace e2fsprogs xfsprogs tcl python3-redis php-cli php-redis libhiredis-dev \
	chromium prometheus busybox-static ca-certificates iproute2 haproxy nodejs node-redis shellcheck pyflakes3 mypy eslint lua-check ruby \
	ruby-redis-namespace $(call PACKAGES_OF,applications_test.go)
CLIENT_PACKAGES = $(call PACKAGES_OF,clients_test.go) $(call PACKAGES_OF,failover_linux_test.go)

help: # Lists the targets
	@sed -nE 's/^([a-z0-9-]+):[^#]*# (.*)/make \1\t\2/p' $(MAKEFILE_LIST) | expand -t 23

up: # Builds and starts a router and three servers, and waits until all are in sync
	@deploy/up.sh

down: # Stops the store and keeps its volumes (VOLUMES=1 removes them)
	@deploy/compose down $(if $(VOLUMES),--volumes)

demo: images # Writes the Go sources to a temporary store while servers are killed, then verifies every replica
	@go run ./chaos --no-build --scenario both --duration 30s --files "$$(go env GOROOT)/src"

check: # Runs lint, the unit tests of changed packages, the manual's commands and 300 simulator seeds
	@MAKEFLAGS=--no-print-directory deploy/sections.sh 'make lint' 'deploy/test.sh changed' \
		--beside 'deploy/test.sh seeds' 'deploy/test.sh doctest'

test: # Runs unit tests, in-process stores and simulator scenarios; needs only Go and git. ALL=1 adds the slow ones
	@deploy/test.sh $(if $(ALL),unit_all,unit)

test-integration: # Runs the race detector, real processes under faults, and the manual's commands
	@deploy/test.sh integration

test-sim: # Runs 600 simulator seeds
	@deploy/test.sh sim

test-compat: # Tests against the last release, Redis' own suite, client libraries, job queues and a browser
	@deploy/test.sh compat

test-e2e: # Builds the images, and runs a short chaos test and the main e2e tests on containers
	@deploy/test.sh e2e

test-kubernetes: images $(HELM_DIR)/helm $(VERSITYGW_DIR)/versitygw # Tests the chart and the manifest on a real cluster, as root (make deps KUBERNETES=1)
	@deploy/needs.sh $(KUBE_PACKAGES)
	$(BUILD_ENV) go build -C internal/test/kubernetes $(TOOL_FLAGS) -o "$(TOOLS)/kubernetes/" \
		-ldflags='-s -X k8s.io/component-base/version.gitVersion=$(KUBE_VERSION)' ./kube k8s.io/kubernetes/cmd/kubectl
	$(BUILD_ENV) PATH="$(HELM_DIR):$(VERSITYGW_DIR):$(TOOLS)/kubernetes:$$PATH" go test -C internal/test/kubernetes -count=1 -timeout 90m -v . $(ARGS)

test-all: lint # Runs the linters and the long form of every tier
	@TEST_FULL=1 deploy/test.sh integration slowrace compat behavior sim e2e

deps: # Installs the Debian packages that the tiers need, as root; CLIENTS=1 and KUBERNETES=1 add more
	@deploy/needs.sh --install $(TIER_PACKAGES) $(if $(CLIENTS),$(CLIENT_PACKAGES)) $(if $(KUBERNETES),$(KUBE_PACKAGES))

lint: lint-chart # Runs gofmt, vet, staticcheck, the linters of scripts, the repository's own rules and lint-chart
	@files=$$(gofmt -l $$(git ls-files -co --exclude-standard '*.go') </dev/null); \
		test -z "$$files" || { echo run gofmt -w $$files >&2; exit 1; }
	deploy/lint-scripts.sh
	$(BUILD_ENV) go vet ./...
	$(BUILD_ENV) go vet -C internal/test/kubernetes .
	$(BUILD_ENV) go run $(STATICCHECK) ./...
	$(BUILD_ENV) go test -count=1 ./internal/test/lint/

lint-chart: $(HELM_DIR)/helm # Lints the Helm chart, checks what it renders, and checks the images' inputs
	$(BUILD_ENV) DS_HELM="$<" go test -count=1 -run 'Chart|Images' ./deploy

$(HELM_DIR)/helm:
	$(BUILD_ENV) GOBIN="$(HELM_DIR)" go install $(TOOL_FLAGS) -ldflags=-s $(HELM)

s3-server: $(VERSITYGW_DIR)/versitygw # Builds versitygw, the S3 server of the tests, and prints its path
	@echo "$<"

# Tests may ask for a tool at the same time, so it gets its name only when it is complete.
install_tool = $(BUILD_ENV) GOBIN="$@.$$$$" go install -ldflags=-s $(1) && mv "$@.$$$$/$(@F)" "$@" && rmdir "$@.$$$$"

$(VERSITYGW_DIR)/versitygw:
	$(call install_tool,$(TOOL_FLAGS) $(VERSITYGW))

test-reporter: $(GOTESTSUM_DIR)/gotestsum # Builds gotestsum, which prints the results of the tiers, and prints its path
	@echo "$<"

$(GOTESTSUM_DIR)/gotestsum:
	$(call install_tool,$(GOTESTSUM))

vulncheck: # Checks the dependencies against the Go vulnerability database
	go run $(GOVULNCHECK) ./...

redis-suite: # Runs Redis' own tests, from Debian's source package, against the store
	@deploy/needs.sh tcl redis-tools
	source=$$(deploy/redis-source.sh) && \
		DS_REDIS_SOURCE=$$source $(NOSYNC) go test -count=1 -parallel 6 -timeout 10m -v -run RedisSuite ./internal/test/rediscompat

compat: # Checks compatibility with the last release (rolling upgrade, Go packages, names, behavior), and the samples of all
	@$(NOSYNC) deploy/compat.sh
	@$(NOSYNC) deploy/compat.sh behavior
	$(NOSYNC) go test -vet=off -count=1 -run 'VolumesOfAllFormats|SampleOf' ./embed/stories ./internal/test/integration

clients: # Runs a dozen client libraries against the store, also through failovers (make deps CLIENTS=1)
	DS_CLIENTS=all $(NOSYNC) go test -count=1 -timeout 20m -v -run Clients ./internal/test/rediscompat

# The tests limit their own waits, on a clock that allows for a busy machine. -timeout only ends a run that hangs.
e2e: images $(VERSITYGW_DIR)/versitygw # Runs the whole e2e suite on containers; ARGS go to go test, such as ARGS='-run Swarm'
	$(BUILD_ENV) TEST_E2E=1 exec go test -vet=off -count=1 -parallel 4 -timeout 1h -v ./e2e $(ARGS)

chaos: images # Kills servers and the router under load, or with SCENARIO=hiccups pauses them; SEED= DURATION=
	go run ./chaos --no-build $(if $(SEED),--seed $(SEED)) $(if $(SCENARIO),--scenario $(SCENARIO)) $(if $(DURATION),--duration $(DURATION))

mixed: # Overlaps faults on real processes, and checks safety, liveness and probes; SEED= FAULTS= DURATION= (30m)
	go run ./chaos/mixed $(if $(SEED),--seed $(SEED)) $(if $(FAULTS),--faults $(FAULTS)) $(if $(DURATION),--duration $(DURATION))

soak: # Fails if memory, descriptors, goroutines, disk or p99 grow under steady load, or if sessions leave garbage; DURATION= (60m) PHASES= ARGS=
	$(if $(findstring image,$(or $(PHASES),$(SOAK_PHASES))),deploy/images.sh)
	go run ./chaos/soak --phases $(or $(PHASES),$(SOAK_PHASES)) $(if $(DURATION),--duration $(DURATION)) $(ARGS)

processes: # Injects faults into real processes on this machine; DURATION= for each test, RACE=1
	TEST_FULL=1 go test $(if $(RACE),-race) -count=1 -timeout 0 -v ./internal/test/integration $(if $(DURATION),-for $(DURATION))

sim: # Runs the deterministic simulator; SEEDS=200000 for a long campaign
	go run ./internal/test/sim/run -seeds $(SEEDS) $(if $(FIRST),-first $(FIRST))

fuzz: # Runs each fuzz target for FUZZTIME (60s); failing inputs are saved in testdata/fuzz
	@set -o pipefail; grep -roE '^func Fuzz[A-Za-z]+' --include='*_test.go' internal | sort | while IFS=: read -r file name; do \
		echo "== $${name#func }"; go test -run '^$$' -fuzz "^$${name#func }$$" -fuzztime $(FUZZTIME) -fuzzminimizetime 5s "./$${file%/*}" </dev/null || exit 1; done

planted: # Checks that the simulator catches every planted bug, and regenerates their table
	overlay=$$(internal/test/planted/overlay.sh) && \
		go test -count=1 -v -overlay "$$overlay" -timeout 1h ./internal/test/sim -run TestPlanted && \
		go test -count=1 -v -overlay "$$overlay" -timeout 3h ./internal/test/sim/campaign -run 'TestPlanted$$' -rewrite

bench: # Benchmarks the store beside Redis; ARGS go to "bench shapes", such as ARGS='-quick -rows queue', '-conditions device' or '-svg docs'
	@deploy/needs.sh redis-server
	go run ./internal/test/bench shapes $(ARGS)
ifndef ARGS
	go run ./internal/test/bench neighbours
	go run ./internal/test/bench search
	go run ./internal/test/bench -parties store -rows '*/100/*'
	go test -run '^$$' -bench . -benchmem ./internal/...
endif

bench-cpu: # Fails if operations take more CPU time than in the last release; BASE= another commit, ARGS='-rows multi5'
	programs=$$(deploy/compat.sh build $(BASE)) && go run ./internal/test/bench cpu -also "base=$$programs" $(ARGS)

losses: # Counts what the store and Redis with Sentinel lose in the same kills, and redraws docs/losses.svg
	@deploy/needs.sh redis-server
	go run ./internal/test/bench losses -svg docs/losses.svg $(ARGS)

screenshot: # Regenerates docs/status-page.png from a store under load; takes a minute
	@deploy/needs.sh chromium
	go test -count=1 -run TestScreenshot ./internal/test/browser -screenshot "$(CURDIR)/docs/status-page.png"

images: # Builds the images ds-router:local, ds-server:local and, for a store in one container, ds:local
	@deploy/images.sh

release: $(if $(filter no,$(CHART)),,$(HELM_DIR)/helm) # Writes the release files of this commit to dist; TARGETS= IMAGES=no CHART=no REGISTRY=
	@PATH="$(HELM_DIR):$$PATH" deploy/release.sh
