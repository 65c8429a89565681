#!/usr/bin/env bash
# Prints the path of Debian's Redis source archive (.tar.gz), downloading it to the user's cache if necessary.
# The system's APT sources are not modified.
set -euo pipefail

cache=${XDG_CACHE_HOME:-$HOME/.cache}/distributedstorage/redis
mkdir -p "$cache"
cd "$cache"
found() { ls redis_*.orig.tar.gz 2>/dev/null | tail -1; }

if [ -z "$(found)" ]; then
	apt=$(mktemp -d)
	trap 'rm -rf "$apt"' EXIT
	mkdir -p "$apt"/{parts,lists/partial}
	for list in /etc/apt/sources.list /etc/apt/sources.list.d/debian.sources; do
		[ ! -e "$list" ] || sed 's/^Types: deb$/Types: deb-src/; s/^deb /deb-src /' "$list" >"$apt/parts/${list##*/}"
	done
	options=(-qq -o "Dir::Etc::SourceList=/dev/null" -o "Dir::Etc::SourceParts=$apt/parts" -o "Dir::State::Lists=$apt/lists"
		-o "Dir::Cache::pkgcache=" -o "Dir::Cache::srcpkgcache=" -o "APT::Sandbox::User=$(id -un)")
	apt-get "${options[@]}" update >&2
	apt-get "${options[@]}" source --download-only redis >&2
fi
echo "$cache/$(found)"
