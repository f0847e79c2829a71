#!/usr/bin/env bash
# Builds all files of a release into dist/VERSION: static binaries, .deb, .rpm, system extensions
# for Flatcar, an SBOM for each architecture, and SHA256SUMS. It needs no network once the module
# cache is full, and each build of a commit gives the same files.
#
#   units/release/build.sh            # the current commit, in a clean checkout
#   units/release/build.sh v0.0.0     # any checkout, to try the build
#   units/release/build.sh --test v0.0.0
#                                     # for tests: only this machine's architecture, without an SBOM,
#                                     # into .cache/dist/VERSION
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../.."
exec 3>&1 >&2 # stdout must only contain the directory, so the output of all tools goes to stderr

native=$(go env GOHOSTARCH)
architectures="amd64 arm64" sbom=github.com/CycloneDX/cyclonedx-gomod/cmd/cyclonedx-gomod dist=dist
if [ "${1:-}" = --test ]; then
	architectures=$native sbom='' dist=.cache/dist
	shift
fi
version=${1:-} releases=https://github.com/quorumd/quorumd/releases/download
if [ -z "$version" ]; then
	version=$(units/release/version.sh)
	git describe --tags --exact-match --match 'v[0-9]*' >/dev/null 2>&1 || releases='' # only a tag is published
	test -z "$(git status --porcelain)" || { echo "release: the checkout has changes: commit them, or use git worktree" >&2; exit 2; }
fi
[[ $version =~ ^v[0-9]+\.[0-9]+\.[0-9]+(-[0-9A-Za-z.]+)?$ ]] || { echo "release: invalid version $version: must be like v1.2.3" >&2; exit 2; }
command -v mksquashfs >/dev/null || { echo "release: mksquashfs is missing: apt-get install squashfs-tools" >&2; exit 2; }

# Files in archives get the time of the commit, so that every build gives the same files.
SOURCE_DATE_EPOCH=$(git log -1 --format=%ct)
GOFLAGS=$(grep -v '^#' cmd/goflags)
export SOURCE_DATE_EPOCH GOFLAGS CGO_ENABLED=0 GOOS=linux
revision=$(git rev-parse HEAD)
umask 022
out=$PWD/$dist/$version
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
rm -rf "$out"
mkdir -p "$out"

# Build the tools for the architecture of this machine, because they run here.
for tool in github.com/goreleaser/nfpm/v2/cmd/nfpm $sbom; do
	(cd units/release/tools && go build -buildvcs=false -o "$work/" "$tool")
done

build() { # ARCHITECTURE FILE
	GOARCH=$1 go build -buildvcs=false \
		-ldflags "-s -w -X main.version=$version -X main.revision=$revision -X main.releaseURL=${releases:+$releases/$version/${2##*/}}" -o "$2" ./cmd/quorumd
}

# The program itself writes the files that describe its commands and messages.
build "$native" "$work/quorumd"
for shell in bash zsh fish; do "$work/quorumd" completion $shell >"$work/$shell"; done
"$work/quorumd" manual | gzip -9 --no-name >"$work/manual"
"$work/quorumd" explain --output catalog >"$work/catalog"

# stage copies the files that every package contains to the directory ROOT. Packages use /usr/bin,
# because /opt belongs to the machine's administrator.
stage() { # BINARY ROOT
	install -D -m 0755 "$1" "$2/usr/bin/quorumd"
	local file
	for file in quorumd quorumd-shutdown quorumd-doctor; do
		install -D -m 0644 "units/$file.service" "$2/usr/lib/systemd/system/$file.service"
	done
	# systemd does not read files in /usr/share, so these files are only examples. As an active
	# drop-in, the guard would prevent the start of an etcd that quorumd does not manage yet.
	for file in 10-quorumd-guard.conf 20-quorumd-stop.conf etcd-member.service sysusers-etcd.conf 55-quorumd.toml; do
		install -D -m 0644 "units/$file" "$2/usr/share/quorumd/$file"
	done
	for file in kubeadm-drain kubeadm-uncordon; do
		install -D -m 0755 "units/release/$file" "$2/usr/share/quorumd/$file"
	done
	install -D -m 0644 "$work/manual" "$2/usr/share/man/man8/quorumd.8.gz"
	install -D -m 0644 "$work/catalog" "$2/usr/lib/systemd/catalog/quorumd.catalog"
	install -D -m 0644 "$work/bash" "$2/usr/share/bash-completion/completions/quorumd"
	install -D -m 0644 "$work/fish" "$2/usr/share/fish/vendor_completions.d/quorumd.fish"
	install -D -m 0644 "$work/zsh" "$2/usr/share/zsh/site-functions/_quorumd"
	install -D -m 0644 "$work/zsh" "$2/usr/share/zsh/vendor-completions/_quorumd"
	install -D -m 0644 LICENSE "$2/usr/share/doc/quorumd/copyright"
	sed -i 's,/opt/bin/quorumd,/usr/bin/quorumd,g' "$2"/usr/lib/systemd/system/* "$2"/usr/share/quorumd/*
	find "$2" -exec touch -h -d "@$SOURCE_DATE_EPOCH" {} +
}

# sysext turns the files below ROOT into a system extension. systemd only accepts an extension that
# contains the file extension-release.quorumd. quorumd-extension.service explains how the agent
# starts.
sysext() { # ROOT ARCHITECTURE FILE
	mkdir -p "$1/usr/lib/extension-release.d" "$1/usr/lib/systemd/system/multi-user.target.d"
	printf 'ID=_any\nARCHITECTURE=%s\n' "$2" >"$1/usr/lib/extension-release.d/extension-release.quorumd"
	install -m 0644 units/release/quorumd-extension.service "$1/usr/lib/systemd/system/"
	printf '[Unit]\nUpholds=quorumd-extension.service\n' >"$1/usr/lib/systemd/system/multi-user.target.d/10-quorumd.conf"
	find "$1" -exec touch -h -d "@$SOURCE_DATE_EPOCH" {} +
	mksquashfs "$1" "$3" -all-root -noappend -comp zstd -no-progress -quiet
}

for arch in $architectures; do
	binary=$out/quorumd-$version-linux-$arch
	build "$arch" "$binary"
	root=$work/$arch
	stage "$binary" "$root"
	for format in deb rpm; do
		ARCH=$arch VERSION=$version ROOT=$root "$work/nfpm" package --config units/release/nfpm.yaml --packager $format --target "$out/"
	done
	case $arch in amd64) machine=x86-64 ;; *) machine=$arch ;; esac
	sysext "$root" "$machine" "$out/quorumd-$version-$machine.raw"
	[ -n "$sbom" ] || continue
	"$work/cyclonedx-gomod" bin -json -noserial -version "$version" -output "$binary.cdx.json" "$binary"
	sed -i "s/\"timestamp\": \"[^\"]*\"/\"timestamp\": \"$(date -u -d "@$SOURCE_DATE_EPOCH" +%FT%TZ)\"/" "$binary.cdx.json"
done
(cd "$out" && sha256sum -- * >"$work/sums" && mv "$work/sums" SHA256SUMS && chmod 0644 SHA256SUMS)
echo "$out" >&3
