#!/usr/bin/env bash
# Runs deploy/test.sh with fakes in place of go and the other scripts. It checks that every package is tested, that
# the failure of any one command fails its section, and that the tiers, .ci/run and .ci/full leave out nothing.
# Usage: tiers.sh EMPTY-DIRECTORY
set -euo pipefail
cd "$(dirname "$0")/../.."
export FAKES=$1 CI=true
unset TEST_TOOLS TEST_SCALE TEST_FULL TEST_EVENTS

directories() { sed -E 's,^,./,; s,/[^/]*$,,' | sort -u; }
git ls-files '*_test.go' | directories >"$FAKES/packages"
git grep -A1 -e '^//test:' --and --not -e norace --and --not -e full -- '*_test.go' |
	sed -nE 's,(.*)/[^/]*-func (Test[[:alnum:]_]+).*,./\1 \2,p' >"$FAKES/declared"
git ls-files '*_test.go' '*/doc.go' '*/main.go' deploy/test.sh .ci | tar -c -T - | tar -x -C "$FAKES"
cd "$FAKES"
mkdir bin

# The fake logs its command line, and fails if that equals $FAIL.
cat >bin/go <<'FAKE'
#!/bin/sh
case $* in
'env CC') echo sh; exit ;;
env*) exit ;;
*test-reporter) echo reporter; exit ;;
list*) sed s,^.,host/owner/module, "$FAKES/packages" ;;
esac
line="tools=${TEST_TOOLS:-on} scale=${TEST_SCALE:-1} ${0##*/} $* "
printf '%s\n' "$line" >>"$FAKES/log"
[ "$line" != "${FAIL:-}" ]
FAKE
cat >bin/reporter <<'FAKE'
#!/bin/sh
until [ "$1" = -- ]; do shift; done
shift
exec "$@"
FAKE
printf '#!/bin/sh\necho deploy/testdata/edited.sh\n' >bin/git
chmod +x bin/*
for script in bin/make deploy/{compat.sh,compose,images.sh,needs.sh,redis-source.sh} internal/test/planted/overlay.sh; do
	ln -s "$FAKES/bin/go" "$script"
done
printf '#!/bin/sh\nprintf "%%s\\n" "$@"\n' >deploy/sections.sh # it lists the sections
chmod +x deploy/sections.sh
PATH=$FAKES/bin:$PATH

status=0
fail() { echo "$*" >&2; status=1; }

deploy/test.sh serial >/dev/null
! grep -F ' -run ^()$ ' log >&2 || fail "a directive that no test has links every package"
printf '//test:timing\nfunc TestOfRealTime(t *testing.T) {}\n' >internal/kv/timing_test.go
echo ./internal/kv TestOfRealTime >>declared

deploy/test.sh unit integration compat sim e2e >in-tiers
{ .ci/run && .ci/full; } | grep -v '^--' >commands
sed 's,^TEST_SCALE=0.2 make test ALL=1$,deploy/test.sh unit_all,' commands >in-ci
! cut -d' ' -f2- .ci/budgets | grep -vxFf - commands >&2 || fail "these sections have no budget"
grep -qxF 'make test ALL=1' commands || fail ".ci/full lacks the unit tier at full scale"
rm log
only_full='slowrace|behavior|outages'
for section in $(sed -nE 's/^section_([a-z0-9_]+)\(.*/\1/p' deploy/test.sh); do
	command="deploy/test.sh $section"
	$command >/dev/null
	cp log "log-$section"
	rm log
	TEST_FULL=1 $command >/dev/null
	if [[ $section =~ ^($only_full)$ ]] || [ "$(sort log)" != "$(sort "log-$section")" ]; then
		grep -qxF "TEST_FULL=1 $command" in-ci || fail ".ci/full lacks the long form of the section $section"
	fi
	if [[ ! $section =~ ^(unit|changed|seeds|planted|$only_full)$ ]]; then # make test and make check have the first three
		grep -qxF "$command" in-tiers || fail "no tier has the section $section"
		[ "$(grep -cxF "$command" in-ci)" = 1 ] || fail ".ci/run must run the section $section once"
		cat log >>all
	fi
	while IFS= read -r line; do
		! FAIL=$line $command >/dev/null 2>&1 </dev/null || fail "ignored failure: $line"
	done <"log-$section"
	rm log
done
! grep ' go test ' all | grep -v ' -count=1 ' >&2 || fail "a tier accepts cached results"
list_tested() { grep -o ' go test .*' "$1" | tr ' ' '\n' | grep '^\./' | sort; }
[ "$(list_tested log-changed)" = "$(list_tested log-unit)" ] || fail "make check and make test differ in their packages"
grep -q '^tools=on .* -count=1 .*\./deploy ' log-changed || fail "make check caches an edited package"
! grep -q ' -count=1 .*\./internal/kv ' log-changed || fail "make check does not cache the other packages"
grep ' go test ' all | grep -v ' -run ' >whole-packages
while read -r package; do
	grep -q "^tools=on scale=1 .* $package " whole-packages || fail "no tier runs all tests of $package at full scale"
done <packages
while read -r package name; do
	grep -qE -e "-run [^ ]*[(|]$name[|)].* $package " all || fail "no tier runs $name of $package: check its directive"
done <declared
! grep ' go test ' all | grep -v '/nosync go test ' | grep -v TestFailingSystemCalls >&2 || fail "a tier has real syncs"
! grep -E '/nosync .* -run [^ ]*TestFailingSystemCalls' all >&2 || fail "a test of syncs runs under nosync"
grep -qE -e '-p 1 -parallel 1 -run [^ ]*TestOfRealTime' all || fail "a test of real time runs beside others"
! grep -F ' ./internal/kv ' whole-packages | grep -v TestOfRealTime >&2 || fail "a test of real time runs twice"
exit $status
