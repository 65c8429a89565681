#!/usr/bin/env bash
# Runs tiers of tests; the Makefile's test targets call it, and CONTRIBUTING.md describes the tiers.
# It installs nothing. A missing tool skips its tests with a message, and fails them when CI=true.
# Usage: deploy/test.sh unit|integration|sim|compat|e2e...
set -euo pipefail
cd "$(dirname "$0")/.."

section() { printf '\n== %s (%d:%02d)\n' "$*" $((SECONDS / 60)) $((SECONDS % 60)); }

# skip reports a part that can't run here. In CI that is a failure.
skip() {
	echo "SKIPPED: $*" >&2
	[ "${CI:-}" != true ] || exit 1
}

# All tiers build as the images do, so that they share the build cache. Only the race detector needs cgo.
# go test skips vet here, because `make lint` runs it on everything.
GOFLAGS="$(go env GOFLAGS) -trimpath"
export GOFLAGS CGO_ENABLED=0
gotest() { go test -vet=off -count=1 -timeout 20m "$@"; }

# racetest is gotest with the race detector. pebblegozstd selects the compressor that Pebble uses without cgo.
racetest() {
	if command -v "$(go env CC)" >/dev/null; then
		CGO_ENABLED=1 GORACE=atexit_sleep_ms=0 gotest -p $((cores + 1)) -race -tags pebblegozstd "$@"
	else
		skip "the race detector needs a C compiler; the tests run without it"
		gotest "$@"
	fi
}

# together runs two functions at once, and prints the output of the second last.
together() {
	local log second status=0
	log=$(mktemp)
	(trap - INT && "$2") >"$log" 2>&1 & # background commands ignore Ctrl-C by default
	second=$!
	(trap - INT && "$1") &
	wait $! || status=$?
	wait "$second" || status=$?
	cat "$log"
	rm "$log"
	return "$status"
}

# Many tests wait more than they compute, so more of them run at a time than there are cores. In a container
# getconf counts the cores of the host, but macOS has no nproc.
cores=$(nproc 2>/dev/null || getconf _NPROCESSORS_ONLN)
parallel=(-p $((cores + 1)) -parallel $((2 * cores)))

# Compilers and small tests spend a quarter of their time on garbage collection. Real processes keep their default.
gc=400

# These are assignments because set -e ignores a command substitution that fails in an argument. The services
# come first, because their tests wait the longest.
all=$(go list -find -f '{{if or .TestGoFiles .XTestGoFiles}}{{.ImportPath}}{{end}}' ./services/... ./... | sed 's,^[^/]*/[^/]*/[^/]*,.,')
# Each line is a directive, a package and, unless the directive is the package's, a test.
directives=$(awk '/^\/\/test:/ { label = substr($1, 8); next }
	label { dir = FILENAME; sub(/\/[^\/]*$/, "", dir); sub(/\(.*/, ""); print label, dir, ($1 == "func" ? $2 : ""); label = "" }' \
	$(printf '%s/*.go ' $all))

# marked prints the packages that have a directive, and tests the pattern for the tests that have it.
marked() { awk -v label="^($1)$" '$1 ~ label && !$3 { print $2 }' <<<"$directives"; }
tests() { echo "^($(awk -v label="^($1)$" '$1 ~ label && $3 { print $3 }' <<<"$directives" | paste -sd'|' -))$"; }
# containing PATTERN PACKAGE... prints the packages whose source matches.
containing() { grep -lE "$1" $(printf '%s/*.go ' "${@:2}") | sed 's,/[^/]*$,,' | uniq; }
# with_tests prints the packages in which the pattern of tests matches.
with_tests() { containing "^func $(tests "$1" | tr -d '^$')\(" $all; }
except() { grep -vxF "$1"; }

unit=$(except "$(marked 'large|processes|compat|e2e')" <<<"$all")
concurrent=$(containing '^[[:space:]]+go [a-zA-Z.]+\(|"sync(/atomic)?"|goleak"|/ds/embed' $unit | except "$(marked norace)")

# share_binaries saves each test package from linking the router, the server and dsctl: see testbed.Build.
share_binaries() {
	export TEST_BINARIES=$PWD/bin/test
	go build -buildvcs=false -ldflags=-w -o "$TEST_BINARIES/" ./services/...
}

tier_unit() {
	section "unit tests, in-process stores, simulator scenarios, lint rules"
	# With TEST_TOOLS=off the result does not depend on the programs that this machine has. The other tiers run
	# the tests that need one.
	GOGC=$gc TEST_TOOLS=off gotest "${parallel[@]}" -skip "$(tests 'large|compat')" $unit
}

race_single_tests() { racetest -run "$(tests race)" $(with_tests race); }

large_tests() {
	gotest "${parallel[@]}" -run "$(tests large)" $(with_tests large)
	gotest "${parallel[@]}" -skip "$(tests large)" $(marked large) $(containing 'test/difftest"' $unit | except "$concurrent")
	gotest -tags portable ./internal/transport/netpoll
}

tier_integration() {
	section "the S3 server, built once"
	make -s --no-print-directory s3-server

	section "race detector"
	GOGC=$gc racetest -skip "$(tests 'large|compat')" $concurrent

	section "large data, the manual's commands, deployment scripts, portable sockets"
	share_binaries
	together large_tests race_single_tests

	section "mixed faults on real processes, a short run"
	go run ./chaos/mixed --seed "${SEED:-1}" --duration 30s --backlog 20000

	section "real processes"
	gotest "${parallel[@]}" $(marked processes)
}

tier_sim() {
	section "2,000 simulator seeds, and the planted bugs that a few seeds catch"
	go run ./internal/test/sim/run -quiet -seeds 2000
	overlay=$(internal/test/planted/overlay.sh)
	GOGC=$gc gotest -short -overlay "$overlay" -timeout 30m -run TestPlanted ./internal/test/sim ./internal/test/sim/campaign
}

compat_packages() { racetest "${parallel[@]}" $(marked compat); }
compat_single_tests() { racetest -run "$(tests compat)" $(with_tests compat); }

tier_compat() {
	section "earlier releases"
	share_binaries
	deploy/compat.sh

	section "client libraries, job queues, browser, Prometheus"
	together compat_packages compat_single_tests

	section "Redis' own tests"
	if deploy/needs.sh tcl redis-tools apt; then
		DS_REDIS_SOURCE=$(deploy/redis-source.sh)
		DS_REDIS_SOURCE=$DS_REDIS_SOURCE gotest -parallel 6 -run RedisSuite ./internal/test/rediscompat
	else
		skip "Redis' own tests"
	fi
}

tier_e2e() {
	if ! deploy/compose --check; then
		skip "the e2e tier needs Docker"
		return
	fi
	section "images"
	deploy/images.sh

	section "chaos on containers, a short run"
	go run ./chaos --no-build --seed "${SEED:-1}" --duration "${CHAOS_DURATION:-60s}"

	section "e2e suite"
	TEST_E2E=1 gotest "${parallel[@]}" $(marked e2e)
}

for tier in "${@:?name a tier: unit, integration, sim, compat or e2e}"; do
	declare -F "tier_$tier" >/dev/null || { echo "unknown tier: $tier" >&2; exit 2; }
done
for tier in "$@"; do
	"tier_$tier"
done
