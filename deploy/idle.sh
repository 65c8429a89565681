#!/usr/bin/env bash
# Reports the CPU usage of the running stack in percent of a core: the routers and servers, and Docker's overhead for
# health checks. The Docker daemons are shared, so run nothing else on them meanwhile. Usage: deploy/idle.sh [seconds]
set -euo pipefail
cd "$(dirname "$0")/.."
seconds=${1:-120}

ids=$(deploy/compose ps -q)
[ -n "$ids" ] || { echo "the stack is not running: run make up" >&2; exit 1; }

# CPU time of the processes and their exited children, in hundredths of a second.
ticks() { cat /dev/null $(printf '/proc/%s/stat ' "$@") | sed 's/.*) //' | awk '{ sum += $12 + $13 + $14 + $15 } END { print sum + 0 }'; }

programs() { ticks $(docker inspect --format '{{.State.Pid}}' $ids); }

docker_part() {
	local id shims=()
	for id in $ids; do shims+=($(pgrep -f "containerd-shim.*$id")); done
	ticks "${shims[@]}" $(pgrep -x 'dockerd|containerd')
}

before=($(programs) $(docker_part))
sleep "$seconds"
after=($(programs) $(docker_part))
awk -v p=$((after[0] - before[0])) -v d=$((after[1] - before[1])) -v s="$seconds" \
	'BEGIN { printf "processes %.2f %%, Docker and health checks %.2f %%, total %.2f %% of a core\n", p/s, d/s, (p+d)/s }'
