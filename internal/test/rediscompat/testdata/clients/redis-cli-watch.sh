#!/usr/bin/env bash
# The monitoring modes of redis-cli. Measured numbers are removed from the output.
port=$1
cli() { redis-cli -p "$port" "$@"; }
while read -r _; do
	cli mset a 1 b "$(printf '%0100d' 1)" >/dev/null
	cli --memkeys -i 0 | grep -E 'keys with|summary|Total key' | sed -E 's/found .*|[0-9.]+ bytes.*//g'
	cli -i 0.2 --latency | wc -w
	cli --stat -i 0.01 | head -2 # it writes 4 KiB at a time
	coproc monitor { exec redis-cli -p "$port" monitor; }
	read -r -u "${monitor[0]}" line
	echo "$line"
	cli set seen 1 >/dev/null
	until [[ $line = *seen* ]]; do read -r -u "${monitor[0]}" line || break; done # others may be there too
	echo "${line#*] }"
	kill "$monitor_PID"
	wait "$monitor_PID" 2>/dev/null
	echo .
done
