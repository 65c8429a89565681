#!/usr/bin/env bash
# Lints the files in languages other than Go, and type-checks those in Python that are not tests. The files of
# release 0.3.0 are exempt. A missing linter is skipped with a message, and is a failure when CI=true.
set -euo pipefail
cd "$(dirname "$0")/.."

exempt=69527199e72b54188370612d032411c74dad9385
files=$(git -c core.quotePath=false diff --name-only --find-renames --diff-filter=A "$exempt" &&
	git -c core.quotePath=false ls-files --others --exclude-standard)
status=0

# check PACKAGE COMMAND... runs a linter from that Debian package on $file.
check() {
	if deploy/needs.sh "$1"; then
		"${@:2}" "$file" </dev/null || status=1
	else
		echo "SKIPPED: $2 $file" >&2
		[ "${CI:-}" != true ] || status=1
	fi
}

while IFS= read -r file; do
	[[ -f $file && $file != *.go ]] || continue
	interpreter=$(LC_ALL=C sed -nE '1s,^#! *[^ ]*/(env +)?([a-z]+).*,\2,p; q' "$file")
	case ${interpreter:-${file##*.}} in
	sh | bash) check shellcheck shellcheck ;;
	py | python)
		check pyflakes3 pyflakes3
		[[ $file == */testdata/* ]] || check mypy mypy --strict --disable-error-code import --cache-dir=/dev/null
		;;
	js | mjs | cjs | node)
		# Only Debian's own Node.js finds Debian's modules by itself, and the default format needs an optional one.
		NODE_PATH=/usr/share/nodejs check eslint eslint --no-eslintrc --config deploy/eslint.json --format unix
		;;
	lua) check lua-check luacheck --quiet --std lua51 --read-globals KEYS ARGV redis cjson cmsgpack struct bit -- ;;
	php) check php-cli php -l ;;
	rb | ruby) check ruby ruby -c ;;
	esac
done <<<"$files"
exit "$status"
