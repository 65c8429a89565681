#!/usr/bin/env bash
# Runs shell commands as the sections of a test run: each exactly once, also after another has failed. It then
# reports each section's result and times, and exits with 1 if any has failed. It also names the sections that are above
# their budgets of CPU time in .ci/budgets. That fails nothing, because machines differ.
# Usage: deploy/sections.sh [--beside|--idle] COMMAND...
#   --beside  runs the section together with the next one
#   --idle    runs the section in the CPU time that all later ones leave over (Linux only)
set -euo pipefail

# Section N writes its output to N.log, its times to N.times, the events of its tests to N.events.*, and N.passed only
# if it succeeds.
results=$(mktemp -d)
commands=()
# The process IDs of the sections that run in the background, indexed by N.
beside=()
idle=()

clean_up() {
	local n
	for n in "${!idle[@]}"; do
		kill -- -"${idle[n]}" 2>/dev/null || true # Ctrl-C does not reach another session
	done
	rm -rf "$results"
}
trap clean_up EXIT
trap 'exit 130' INT

# measure COMMAND PREFIX runs a section. It gets a new shell, because the `if` would disable set -e in a subshell.
measure() {
	local TIMEFORMAT='%0R %0U %0S'
	if { time TEST_EVENTS=$2.events bash -euo pipefail -c "$1" </dev/null 2>&1; } 2>"$2.times"; then
		: >"$2.passed"
	fi
}

format_time() { printf '%d:%02d' $(($1 / 60)) $(($1 % 60)); }

print_heading() { printf '\n== %s (%s)\n' "$1" "$(format_time "$SECONDS")"; }

start_beside() {
	(
		trap - INT # background commands ignore Ctrl-C by default
		measure "${commands[$1]}" "$results/$1"
	) >"$results/$1.log" 2>&1 &
	beside[$1]=$!
}

# Linux may schedule a session as one group, beside the containers. So the section gets a session of its own,
# which also has the lowest priority.
start_idle() {
	setsid nice -n 19 bash -c "$(declare -f measure)"'
		echo 19 2>/dev/null >/proc/self/autogroup
		measure "$@"' idle "${commands[$1]}" "$results/$1" >"$results/$1.log" 2>&1 &
	idle[$1]=$!
}

run_in_foreground() {
	print_heading "${commands[$1]}"
	measure "${commands[$1]}" "$results/$1" | tee "$results/$1.log" || true
}

# await_section N PID waits for a background section, and prints its output.
await_section() {
	wait "$2" || true
	print_heading "${commands[$1]}"
	cat "$results/$1.log"
}

await_beside() {
	local n
	for n in "${!beside[@]}"; do await_section "$n" "${beside[n]}"; done
	beside=()
}

await_idle() {
	local n
	for n in "${!idle[@]}"; do await_section "$n" "${idle[n]}"; done
	idle=()
}

# print_failures repeats the last lines of each failed section, because CI systems may keep only the end of the output.
print_failures() {
	local n
	for n in "${!commands[@]}"; do
		[ ! -e "$results/$n.passed" ] || continue
		print_heading "the last lines of ${commands[n]}, which failed"
		tail -n 60 "$results/$n.log"
	done
}

# print_times N prints the wall and CPU seconds of a section.
print_times() {
	local times wall user system
	times=$(tail -n 1 "$results/$1.times" 2>/dev/null || true) # a killed section has none
	read -r wall user system <<<"${times:-0 0 0}"
	echo "$wall" $((user + system))
}

print_report() {
	local n result wall cpu
	print_heading "$failures of ${#commands[@]} sections failed"
	echo 'result    wall     CPU  command'
	for n in "${!commands[@]}"; do
		result=failed
		[ ! -e "$results/$n.passed" ] || result=passed
		read -r wall cpu < <(print_times "$n")
		printf '%s %7s %7s  %s\n' "$result" "$(format_time "$wall")" "$(format_time "$cpu")" \
			"${CI:+CI=$CI }${commands[n]}"
	done
	echo 'The CPU time excludes containers and image builds.'
}

# print_slowest_tests N prints the wall times of a section's five slowest tests. The time of a test excludes its
# parallel subtests, so the longest of them counts too.
print_slowest_tests() {
	local events=("$results/$1".events.*)
	[ -e "${events[0]}" ] || return 0
	sed -nE 's,.*"Package":"([^"]*)"\,"Test":"([^"/]*).*"Elapsed":([0-9.]+).*,\3 \2 \1,p' "${events[@]}" |
		LC_ALL=C sort -rn | awk '!seen[$2, $3]++ && shown++ < 5 { printf "%6d s  %s in %s\n", $1, $2, $3 }'
}

print_exceeded_budgets() {
	local n budget command cpu
	[ -e .ci/budgets ] || return 0
	for n in "${!commands[@]}"; do
		read -r _ cpu < <(print_times "$n")
		while read -r budget command; do
			[[ $command = "${commands[n]}" && $cpu -gt $budget ]] || continue
			printf '\n== %s took %d CPU seconds, above its budget of %d\n' "$command" "$cpu" "$budget"
			print_slowest_tests "$n"
		done <.ci/budgets
	done
}

# print_go_results ends the output with go test's own lines, which CI systems read: those of all failed tests, or
# else the results of the last section that has any.
print_go_results() {
	local n lines heading failed='' last=''
	for n in "${!commands[@]}"; do
		heading=$'\n'"== go test in ${commands[n]}"$'\n'
		if [ -e "$results/$n.passed" ]; then
			lines=$(grep -aE $'^ok +\t' "$results/$n.log") || continue
			last=$heading$lines$'\n'
		else
			lines=$(sed -E 's/^=== FAIL: [^ ]+ /--- FAIL: /' "$results/$n.log" | grep -aE $'^(--- FAIL: |FAIL\t)') || continue
			failed+=$heading$lines$'\n'
		fi
	done
	printf '%s' "${failed:-$last}"
}

if [[ $# = 0 || ${!#} = --* ]]; then
	echo "usage: $0 [--beside|--idle] COMMAND..." >&2
	exit 2
fi
mode=foreground
for argument in "$@"; do
	if [[ $argument = --beside || $argument = --idle ]]; then
		mode=${argument#--}
		continue
	fi
	n=${#commands[@]}
	commands[n]=$argument
	case $mode in
	beside) start_beside "$n" ;;
	idle) start_idle "$n" ;;
	foreground)
		run_in_foreground "$n"
		await_beside
		;;
	esac
	mode=foreground
done
await_beside
await_idle

failures=0
for n in "${!commands[@]}"; do
	[ -e "$results/$n.passed" ] || failures=$((failures + 1))
done
print_failures
print_report
print_exceeded_budgets
print_go_results
[ "$failures" = 0 ]
