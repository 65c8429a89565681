#!/bin/bash
# Writes a minimal Debian root as a tar, from this host's files: enough for dpkg and maintainer scripts. This gives
# a clean system without access to a registry.
set -euo pipefail
dir=$(mktemp -d)
trap 'rm -rf "$dir"' EXIT

needed=$(apt-cache depends --recurse --installed --no-{recommends,suggests,conflicts,breaks,replaces,enhances} \
	adduser base-files base-passwd coreutils dash diffutils dpkg grep libc-bin perl-base sed util-linux | grep '^[a-z]')
# Some dependencies are alternatives that are not installed.
packages=$({ dpkg-query -W -f '${Version} ${binary:Package}\n' $needed 2>/dev/null || true; } | awk 'NF == 2 { print $2 }')
mkdir -p "$dir/var/lib/dpkg"
dpkg-query -s $packages >"$dir/var/lib/dpkg/status"
{ dpkg-query -L $packages; printf '/var/lib/dpkg/info/%s.list\n' $packages; } |
	sed -En 's,^/(s?bin|lib[0-9]*)/,/usr/\1/,; s,^/(.),\1,p' | sort -u |
	tar c --no-recursion --ignore-failed-read --exclude='usr/share/'{doc,locale,man}'/*' \
		--transform 's,^usr/share/base-passwd/\(.*\).master,etc/\1,' -C / -T - -C "$dir" var/lib/dpkg/status
