#!/usr/bin/env bash
# Plants the bugs in a copy of the code, and prints the name of the file that `go build -overlay` wants.
# The copy is a git repository: its commit is the code as it is, and its diff to that is the bugs.
# Usage: internal/test/planted/overlay.sh [folder]
set -euo pipefail
cd "$(dirname "$0")/../../.."
code=$PWD copy=${1:-$PWD/.planted} patch=$PWD/internal/test/planted/bugs.patch

history=$(git rev-parse --path-format=absolute --git-path objects 2>/dev/null || true)
rm -rf "$copy"
mkdir -p "$copy"
find internal -name '*.go' ! -name '*_test.go' -print0 | tar -c --null -T - | tar -x -C "$copy"
cd "$copy"
git init -q
echo overlay.json >.git/info/exclude # or "git add ." would put it into the patch
echo "$history" >.git/objects/info/alternates # with it git merges what has changed around a bug since
git add .
git -c user.name=planted -c user.email=planted commit -q --no-verify --no-gpg-sign -m "the code as it is"

if ! said=$(git apply --3way "$patch" 2>&1); then
	printf '%s\n' "$said" | grep -vE '^(Applied|Performing)' >&2
	echo "The code has changed where a planted bug has its switch. Mend it in $copy, then:" >&2
	echo "git -C $copy add . && git -C $copy diff --cached --full-index -U1 >$patch" >&2
	exit 1
fi
{
	printf '{"Replace": {'
	git diff --cached --name-only | sed "s|.*|\"$code/&\": \"$copy/&\"|" | paste -sd,
	printf '}}\n'
} >overlay.json
echo "$copy/overlay.json"
