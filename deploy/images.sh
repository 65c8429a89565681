#!/usr/bin/env bash
# Builds ds-router:local and ds-server:local, one after the other: the second finds the programs built.
set -euo pipefail
cd "$(dirname "$0")/.."

deploy/compose --check
deploy/base-image.sh
# A build sees no repository; what is built from an archive without one has no commit to tell.
commit=$(git describe --always --exclude='*' --abbrev=12 --dirty 2>/dev/null || true)
date=$(TZ=UTC git log -1 --date=format-local:%Y-%m-%dT%H:%M:%SZ --format=%cd 2>/dev/null || true)
version=$(sed -n 's/^const Release = "\(.*\)"$/\1/p' internal/sys/build/version.go)
# What a build says is of interest when it fails.
log=$(mktemp)
trap 'rm -f "$log"' EXIT
for program in router server; do
	echo "building ds-$program:local (minutes the first time)" >&2
	docker build --file "Dockerfile.$program" --tag "ds-$program:local" \
		--build-arg "GO_IMAGE=${GO_IMAGE:-golang:1.26-bookworm}" --build-arg "GOPROXY=${GOPROXY:-}" \
		--build-arg "VERSION=$version" --build-arg "COMMIT=$commit" --build-arg "DATE=$date" . >"$log" 2>&1 ||
		{ cat "$log" >&2; exit 1; }
done
