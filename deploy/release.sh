#!/usr/bin/env bash
# Builds the release artifacts of this commit. Usage: deploy/release.sh [directory], by default dist.
# The build is reproducible. TARGETS lists the platforms as GOOS/GOARCH.
set -euo pipefail
dist=$(realpath -m "${1:-$(dirname "$0")/../dist}")
cd "$(dirname "$0")/.."

no() { echo "cannot release: $*" >&2; exit 1; }
version=$(sed -n 's/^const Release = "\(.*\)"$/\1/p' internal/sys/build/version.go)
[[ $version =~ ^[0-9]+\.[0-9]+\.[0-9]+$ ]] || no "internal/sys/build/version.go has version $version: remove the -dev suffix"
[ -z "$(git status --porcelain)" ] || no "there are uncommitted changes: see git status"
git tag --points-at HEAD | grep -qFx "v$version" || no "this commit lacks the tag v$version"
grep -q "^## $version" CHANGELOG.md || no "CHANGELOG.md has no heading \"## $version\""

[ -e "$dist/SHA256SUMS" ] || [ -z "$(ls -A "$dist" 2>/dev/null)" ] || no "$dist contains other files: choose another directory"
rm -rf "$dist"
mkdir -p "$dist"
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
umask 022
export SOURCE_DATE_EPOCH
SOURCE_DATE_EPOCH=$(git log -1 --format=%ct)
build=github.com/distributedstorage/ds/internal/sys/build
flags="-s -X $build.commit=$(git rev-parse --short=12 HEAD) -X $build.date=$(date -u -d "@$SOURCE_DATE_EPOCH" +%Y-%m-%dT%H:%M:%SZ)"

# pack NAME archives the directory of that name.
pack() {
	tar -c --sort=name --mtime="@$SOURCE_DATE_EPOCH" --owner=0 --group=0 --numeric-owner -C "$work" "$1" | gzip -n >"$dist/$1.tar.gz"
}

for target in ${TARGETS:-linux/amd64 linux/arm64 darwin/arm64}; do
	os=${target%/*} arch=${target#*/}
	name=distributedstorage-$version-$os-$arch programs=(./services/...)
	[ "$os" = linux ] || name=dsctl-$version-$os-$arch programs=(./services/dsctl)
	mkdir "$work/$name"
	CGO_ENABLED=0 GOOS=$os GOARCH=$arch go build -trimpath -buildvcs=false -ldflags="$flags" -o "$work/$name/" "${programs[@]}"
	cp LICENSE "$work/$name/"
	pack "$name"
	[ "$os" = linux ] || continue

	deb=$work/deb-$arch
	mkdir -p "$deb"/{DEBIAN,etc/distributedstorage,lib/systemd/system,usr/bin,usr/share/doc/distributedstorage}
	install "$work/$name/router" "$deb/usr/bin/ds-router"
	install "$work/$name/server" "$deb/usr/bin/ds-server"
	install "$work/$name/dsctl" "$deb/usr/bin/dsctl"
	install -m 644 LICENSE "$deb/usr/share/doc/distributedstorage/copyright"
	install -m 644 deploy/package/*.service "$deb/lib/systemd/system/"
	install -m 600 deploy/package/*.env "$deb/etc/distributedstorage/" # they may contain a password
	install deploy/package/{postinst,prerm,postrm} "$deb/DEBIAN/"
	sed "s/VERSION/$version/; s/ARCHITECTURE/$arch/" deploy/package/control >"$deb/DEBIAN/control"
	(cd "$deb" && find etc -type f | sort | sed 's,^,/,') >"$deb/DEBIAN/conffiles"
	find "$deb" -exec touch -h -d "@$SOURCE_DATE_EPOCH" {} +
	dpkg-deb --root-owner-group -Zxz -z1 --build "$deb" "$dist/distributedstorage_${version}_$arch.deb" >/dev/null
done

# Omit the build sections, because the release includes the images. The file must be self-contained, so it always
# publishes a TLS port.
{
	echo "# One router and three servers. Run docker load -i on both image-*.tar files, then docker compose up -d."
	echo "# Put settings in a .env file in this directory, for example DS_REQUIREPASS='a long password'."
	awk '/^$/ { body = 1 } !body { next }
		{ indent = match($0, /[^ ]/) }
		skip && indent > skip { next }
		{ skip = 0 }
		/^ +build:/ { skip = indent; next }
		/^ +extends:/ { $0 = "      - \"${DS_BIND:-127.0.0.1}:${DS_TLS_PORT:-}:${DS_TLS_PORT:-6380}\" # unused without TLS" }
		{ print }' docker-compose.yml | sed "s/:local$/:$version/"
} >"$dist/compose.yml"

if [ -z "${TARGETS:-}" ] || [ -n "${IMAGES:-}" ]; then
	deploy/images.sh
	for program in router server; do # one file each: docker save orders several images nondeterministically
		docker tag "ds-$program:local" "ds-$program:$version"
		docker save -o "$dist/image-$program-$version.tar" "ds-$program:$version"
	done
fi
(cd "$dist" && sha256sum -- * >"$work/sums" && mv "$work/sums" SHA256SUMS && chmod 644 SHA256SUMS && ls -sh)
