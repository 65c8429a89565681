#!/usr/bin/env bash
# Fails, with the command that installs them, unless the programs of the named Debian packages are available.
# With --install it first installs the missing ones, which needs root and apt.
# Usage: deploy/needs.sh [--install] package...
set -euo pipefail

install=
if [ "${1:-}" = --install ]; then
	install=1
	shift
fi

# available reports whether the contents of a package are available, however they were installed.
available() {
	case $1 in
	redis-server) command -v redis-server ;;
	redis-tools) command -v redis-cli && command -v redis-benchmark ;;
	python3-redis) /usr/bin/python3 -c 'import redis' ;;
	tcl) command -v tclsh ;;
	busybox-static) command -v busybox ;;
	ca-certificates) [ -r /etc/ssl/certs/ca-certificates.crt ] ;;
	*) command -v "$1" || dpkg-query -W -f '${Status}' "$1" | grep ' installed$' ;;
	esac >/dev/null 2>&1
}

missing=()
for package in "$@"; do
	available "$package" || missing+=("$package")
done
[ ${#missing[@]} -gt 0 ] || exit 0

# Debian starts the daemons that it installs, and a redis-server on port 6379 would block the router.
install_quietly() {
	local policy=/usr/sbin/policy-rc.d
	if [ ! -e "$policy" ]; then
		printf '#!/bin/sh\nexit 101\n' >"$policy"
		chmod +x "$policy"
		trap 'rm -f /usr/sbin/policy-rc.d' EXIT
	fi
	apt-get update -qq && DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends "$@" >/dev/null
}

if [ -n "$install" ] && [ "$(id -u)" = 0 ] && command -v apt-get >/dev/null; then
	echo "installing ${missing[*]}" >&2
	install_quietly "${missing[@]}" >&2 || true
fi
left=()
for package in "${missing[@]}"; do
	available "$package" || left+=("$package")
done
[ ${#left[@]} -gt 0 ] || exit 0
echo "missing: ${left[*]}; install with: sudo apt-get install ${left[*]}" >&2
exit 1
