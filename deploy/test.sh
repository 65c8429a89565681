#!/usr/bin/env bash
# Runs tiers of tests; the Makefile's test targets call it, and docs/testing.md describes the tiers.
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
gotest() { go test -vet=off -count=1 -timeout 10m "$@"; }

# racetest is gotest with the race detector. pebblegozstd selects the compressor that Pebble uses without cgo.
racetest() {
	if command -v "$(go env CC)" >/dev/null; then
		CGO_ENABLED=1 gotest -race -tags pebblegozstd "$@"
	else
		skip "the race detector needs a C compiler; the tests run without it"
		gotest "$@"
	fi
}

# Many tests wait more than they compute, so more packages run at a time than there are cores. In a container
# getconf counts the cores of the host, but macOS has no nproc.
parallel=(-p $((2 * $(nproc 2>/dev/null || getconf _NPROCESSORS_ONLN))))

# The packages that start no container, browser or store process. This is an assignment because set -e ignores
# a command substitution that fails in an argument.
packages=$(go list -find ./... | grep -vE '/(e2e|internal/test/(integration|doctest|rediscompat|browser|bench))$')
# The slowest packages start first, so that none of them runs alone at the end.
slowest='/(stories|failover|migrate|transfer|valuelog|campaign)$'
packages=$(grep -E "$slowest" <<<"$packages" && grep -vE "$slowest" <<<"$packages")

# Packages without concurrency, in which the race detector would find nothing. Add a new one here, or it
# merely runs twice. If one of its tests needs a tool, also name it in tier_integration, because tier_unit skips that test.
sequential='/(kv|command|coord|replica|pubsub|resp|raftcore|sys|blocksum|config|dump|health|valuecache|keydir|memstore'
sequential+='|planted|sim|lint|bench|payload|account|mixed|report|schedule|soak|timeline)(/|$)'

# Tests that move much data or scan a whole store many times, and their packages. They run in the integration tier,
# without the race detector, which would take ten times as long. Smaller tests cover the same paths under it.
large='^Test(LargestValues|KillInTheMiddleOfALargeValue|LargeValueIsOwed|ResizedStoreIsAdopted|AnswersAsRedisDoes'
large+='|(Collections|Searches|Streams)AnswerAsRedisDoes|NotificationsMatchRedis|LargeSearches|SortLimits|SortIsAtomic'
large+='|ManyFieldsExpireAtOnce|LargeBacklogIsReadInParts|Differential|DifferentialScripts|BackpressureFromSlowRouter'
large+='|CompactionsLeaveSpaceOnAFullDisk|JournalOnADiskWithoutAFree(File|Byte)|CrashOfALargeStep'
large+='|LargeSnapshotUnderWrites|CollectionsInEveryFormat|CollectionsFromOtherSources|CollectionsWithoutMembers'
large+='|BackupOfBusyQueues|BackupFollowsPinnedCollections|CollectorKeepsAMovedCollection|FieldExpiry|ExactStreams'
large+='|AppendOnlyFiles|ToAnotherStore|LibrariesThatCannotBeMoved|PayloadsInBothDirections)$'
large_packages=(./embed/stories ./internal/router/journal ./internal/router/raftnode ./internal/server ./internal/frontend/respserver
	./internal/datatools/transfer)

# Tests in ./embed that need Prometheus. They run in the compat tier.
prometheus='^Test(Alerts|Prometheus)'

tier_unit() {
	section "unit tests, in-process stores, simulator scenarios, lint rules"
	# With TEST_TOOLS=off the result does not depend on the programs that this machine has. The other tiers run
	# the tests that need one.
	TEST_TOOLS=off gotest "${parallel[@]}" -skip "$large" $packages
}

tier_integration() {
	section "large data, the manual's commands, deployment scripts, portable sockets"
	gotest "${parallel[@]}" -parallel 4 -run "$large" "${large_packages[@]}"
	gotest "${parallel[@]}" -parallel 4 ./internal/test/doctest ./internal/test/bench ./internal/ops/config ./internal/datatools/migrate
	gotest -tags portable ./internal/transport/netpoll

	section "race detector"
	racetest "${parallel[@]}" -skip "$large|$prometheus" $(grep -vE "$sequential|/migrate$" <<<"$packages")
	# Each test of migrate scans whole stores, so only those with the most concurrency run again here.
	racetest -run '^Test(CommandsAreAppliedExactlyOnce|LostLinkResumes|LiveCluster|StopDuringTheFirstScan)$' ./internal/datatools/migrate

	start_sim
	section "mixed faults on real processes, a short run"
	go run ./chaos/mixed --seed "${SEED:-1}" --duration 30s --backlog 20000

	section "real processes"
	gotest ./internal/test/integration
}

run_sim() {
	go run ./internal/test/sim/run -quiet -seeds 2000
	overlay=$(internal/test/planted/overlay.sh)
	gotest -short -overlay "$overlay" -timeout 30m -run TestPlanted ./internal/test/sim ./internal/test/sim/campaign
}

# start_sim starts the sim tier in the background, if it is due later. The simulator has no clock, so it can
# use the CPU time that tests on real processes leave over.
start_sim() {
	[[ " ${tiers[*]:next} " == *" sim "* ]] || return 0
	sim_log=$(mktemp)
	set -m # a process group of its own, which the trap can stop as a whole
	run_sim >"$sim_log" 2>&1 </dev/null &
	set +m
	sim_pid=$!
	trap 'kill -- -"$sim_pid" 2>/dev/null || true; rm -f "$sim_log"' EXIT
	renice -n 19 -g "$sim_pid" >/dev/null || true # fails if the tier has already ended
}

tier_sim() {
	section "2,000 simulator seeds, and the planted bugs that a few seeds catch"
	if [ -z "${sim_pid:-}" ]; then
		run_sim
		return
	fi
	local status=0
	wait "$sim_pid" || status=$?
	trap - EXIT
	cat "$sim_log"
	rm "$sim_log"
	return "$status"
}

tier_compat() {
	section "earlier releases"
	deploy/compat.sh

	section "client libraries, job queues, browser, Prometheus"
	racetest ./internal/test/rediscompat ./internal/test/browser
	racetest -run "$prometheus" ./embed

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
	TEST_E2E=1 gotest ./e2e/...
}

tiers=("${@:?name a tier: unit, integration, sim, compat or e2e}")
for tier in "${tiers[@]}"; do
	declare -F "tier_$tier" >/dev/null || { echo "unknown tier: $tier" >&2; exit 2; }
done
next=0
for tier in "${tiers[@]}"; do
	next=$((next + 1))
	"tier_$tier"
done
