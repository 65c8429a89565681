#!/usr/bin/env bash
# Runs every test there is; `make test` calls it. Without Docker, or with a peer missing, it says what it
# leaves out; with CI=true it fails instead. The last lines are go test's own.
set -euo pipefail
cd "$(dirname "$0")/.."

say() { printf '\n== %s (%d:%02d)\n' "$*" $((SECONDS / 60)) $((SECONDS % 60)); }

# One way to build, that of the images, so that packages are compiled once, whatever folder the code lies in.
# The race detector needs the other.
GOFLAGS="$(go env GOFLAGS) -trimpath"
export GOFLAGS CGO_ENABLED=0

# Packages that start neither containers nor processes. The stories on real processes are told afterwards and alone: they
# want the programs as they are shipped, and time for themselves. `make lint` has run internal/test/lint.
small() { go list ./... | grep -vE '/(e2e|internal/test/integration|internal/test/lint|internal/test/sim)(/|$)'; }

# Packages in which nothing runs at the same time, nor in their tests: the race detector would find nothing
# there. internal/test/lint keeps the pure ones so.
alone='/(kv|fault|command|acl|script|ring|coord|replica|digest|pubsub|resp|wire|planted|doctest|raftcore|health|bench'
alone+='|config|dump|diskformat|hostfs|secret|certs|lograte|blocksum|size|build|valuecache|keydir|memstore'
alone+='|account|mixed|payload|report|schedule|soak|timeline)(/|$)'

# Tests that are about much data, and their packages. The race detector would take ten times as long for them,
# and others there go the same ways with less.
bulk='^Test(LargestValues|KillInTheMiddleOfALargeValue|LargeValueIsOwed|ResizedStoreIsAdopted|AnswersAsRedisDoes|Differential'
bulk+='|CompactionsLeaveRoomOnAFullDisk|JournalOnADiskWithoutAFreeFile|CrashOfALargeStep|LargeSnapshotUnderWrites|RouterThatDoesNotReadIsNotReadFrom)$'
bulky='./embed/stories ./internal/router/journal ./internal/router/raftnode ./internal/server ./internal/frontend/respserver'

# The value log has tests of both kinds (//go:build !race). With the race detector there are more packages at
# a time than cores, since many wait more than they work. pebblegozstd is what Pebble takes without cgo.
units() {
	go test -count=1 -timeout 10m $(small | grep -E "$alone") ./internal/server/store/valuelog
	go test -count=1 -timeout 10m -run "$bulk" $bulky
	CGO_ENABLED=1 go test -race -tags pebblegozstd -count=1 -timeout 10m -p $((2 * $(nproc))) -skip "$bulk" $(small | grep -vE "$alone")
}

# The simulator has no clock. So it can have whatever time is left while real programs wait.
simulator() {
	nice -n 19 make --no-print-directory sim
	overlay=$(internal/test/planted/overlay.sh)
	nice -n 19 go test -short -count=1 -overlay "$overlay" -timeout 30m -run 'TestPlanted' ./internal/test/sim ./internal/test/sim/campaign
	nice -n 19 go test -count=1 -timeout 30m ./internal/test/sim/...
}

processes() {
	say "stories on real processes"
	deploy/needs.sh strace
	go test -count=1 -timeout 10m ./internal/test/integration
}

mixed() {
	say "mixed faults on real processes, a short run"
	go run ./chaos/mixed --seed "${SEED:-1}" --duration 30s --backlog 20000
}

redis_suite() {
	say "Redis' own tests"
	make --no-print-directory redis-suite
}

say "Redis, and client libraries"
deploy/needs.sh redis-server redis-tools python3-redis php-cli php-redis gcc libc6-dev libhiredis-dev chromium prometheus

if deploy/compose --check; then
	say "images, beside what follows: they wait for downloads and disks"
	make --no-print-directory images &
	images=$! left_out=
	trap 'kill "$images" 2>/dev/null || true' EXIT
elif [ "${CI:-}" = true ]; then
	echo "CI=true and no Docker: nothing is left out here" >&2
	exit 1
else
	images= left_out="; left out for want of Docker: make e2e, make chaos"
fi

say "gofmt, vet, staticcheck"
make --no-print-directory lint
GOFLAGS="$(go env GOFLAGS) -vet=off" # all of it has just run, on everything
export GOFLAGS

make --no-print-directory compat

say "sockets as other systems than Linux have them"
go test -count=1 -tags portable ./internal/transport/netpoll

wait $images # which ends all if they could not be built
trap - EXIT

say "unit tests, in-process stories, race detector$left_out"
units

said=$(mktemp)
set -m # in a group of its own, which can be ended as one
simulator >"$said" 2>&1 </dev/null &
set +m
simulating=$!
trap 'kill -- -"$simulating" 2>/dev/null || true; rm -f "$said"' EXIT

processes

mixed

redis_suite

if [ -n "$images" ]; then
	say "chaos, a short run"
	go run ./chaos --no-build --seed "${SEED:-1}" --duration "${CHAOS_DURATION:-60s}"
fi

say "the simulator, and the planted bugs that it catches at once"
wait "$simulating" && failed=0 || failed=$?
cat "$said"
[ "$failed" = 0 ] && [ -n "$images" ] || exit "$failed"

say "stories on real containers"
E2E_BUILD=0 go test -count=1 -timeout 10m ./e2e/...
