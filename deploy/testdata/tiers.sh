#!/usr/bin/env bash
# Runs deploy/test.sh with fakes in place of go and the other scripts. It checks that every package is tested, and
# that the failure of any one command fails the run. Usage: tiers.sh EMPTY-DIRECTORY
set -euo pipefail
cd "$(dirname "$0")/../.."
export FAKES=$1 CI=true
unset TEST_TOOLS

directories() { sed -E 's,^,./,; s,/[^/]*$,,' | sort -u; }
git ls-files '*_test.go' | directories >"$FAKES/packages"
git grep -l 'internal/test/difftest"' -- '*_test.go' | directories >"$FAKES/need-tools"
mkdir -p "$FAKES"/{bin,deploy,internal/test/planted}
cp deploy/test.sh "$FAKES/deploy"
cd "$FAKES"

# The fake logs its command line, and fails if that equals $FAIL.
cat >bin/go <<'FAKE'
#!/bin/sh
case $* in
'env CC') echo sh; exit ;;
env*) exit ;;
list*) cat "$FAKES/packages" ;;
esac
line="tools=${TEST_TOOLS:-on} ${0##*/} $* "
printf '%s\n' "$line" >>"$FAKES/log"
[ "$line" != "${FAIL:-}" ]
FAKE
chmod +x bin/go
for script in deploy/{compat.sh,compose,images.sh,needs.sh,redis-source.sh} internal/test/planted/overlay.sh; do
	ln -s "$FAKES/bin/go" "$script"
done
PATH=$FAKES/bin:$PATH

status=0
fail() { echo "$*" >&2; status=1; }

deploy/test.sh unit integration compat sim e2e >/dev/null
mv log all
grep ' go test ' all | grep -v ' -run ' | sed 's,/\.\.\. , ,' >whole-packages
while read -r package; do
	grep -qF " $package " whole-packages || fail "no tier tests $package"
done <packages
while read -r package; do
	grep -q "^tools=on .* $package " whole-packages || fail "no tier runs the tests of $package that need a tool"
done <need-tools

while IFS= read -r line; do
	! FAIL=$line deploy/test.sh unit integration compat sim e2e >/dev/null 2>&1 </dev/null || fail "ignored failure: $line"
done <all
exit $status
