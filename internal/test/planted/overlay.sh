#!/usr/bin/env bash
# Applies the planted bugs to a copy of the code, and prints the path of the file for `go build -overlay`.
# The copy is a git repository: its commit is the current code, and its diff is the bugs.
# Usage: internal/test/planted/overlay.sh [directory]
set -euo pipefail
cd "$(dirname "$0")/../../.."
code=$PWD copy=${1:-$PWD/.planted} patch=$PWD/internal/test/planted/bugs.patch

objects=$(git rev-parse --path-format=absolute --git-path objects 2>/dev/null || true)
rm -rf "$copy"
mkdir -p "$copy"
find internal -name '*.go' ! -name '*_test.go' -print0 | tar -c --null -T - | tar -x -C "$copy"
cd "$copy"
git init -q
echo overlay.json >.git/info/exclude # or "git add ." would put it into the patch
echo "$objects" >.git/objects/info/alternates # gives the three-way merge access to the base blobs of the patch
git add .
git -c user.name=planted -c user.email=planted commit -q --no-verify --no-gpg-sign -m "the code as it is"

if ! output=$(git apply --3way "$patch" 2>&1); then
	printf '%s\n' "$output" | grep -vE '^(Applied|Performing)' >&2
	echo "The code has changed at a planted bug's switch. Resolve the conflict in $copy, then run:" >&2
	echo "git -C $copy add . && git -C $copy diff --cached --full-index -U1 >$patch" >&2
	exit 1
fi
{
	printf '{"Replace": {'
	git diff --cached --name-only | sed "s|.*|\"$code/&\": \"$copy/&\"|" | paste -sd,
	printf '}}\n'
} >overlay.json
echo "$copy/overlay.json"
