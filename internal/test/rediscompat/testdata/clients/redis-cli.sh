#!/usr/bin/env bash
# redis-cli and redis-benchmark. Measured numbers are removed from the output.
cli() { redis-cli -p "$port" "$@"; }
port=$1
while read -r _; do
	for i in {1..300}; do printf 'SET key:%d %0100d EX 1000\r\n' "$i" "$i"; done | cli --pipe | tail -1
	cli --scan --pattern 'key:1?' | sort | tr '\n' ' '
	echo 'the last of three' | cli -x set said
	printf 'multi\nget said\nincr n\nexec\nnope\n' | cli
	cli --bigkeys -i 0 | grep -E 'keys with|summary|Total key' | sed 's/found .*//'
	cli --memkeys -i 0 | grep -E 'keys with|summary|Total key' | sed 's/found .*//; s/with .*//'
	cli info server | grep redis_mode
	cli -3 --json mget said none
	redis-benchmark -p "$port" -q -n 100 -c 5 -P 4 -r 100 -t ping,set,get,incr,mset | tr '\r' '\n' | sed -nE 's/: ([0-9.]+|-?nan|inf) requests.*//p'
	cli flushall
	echo .
done
