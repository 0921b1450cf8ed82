#!/usr/bin/env bash
# Builds docs/deploy/Dockerfile, unchanged, without an image registry.
#   image.sh REPOSITORY DIR    writes highwater.tar, pause.tar and the image's binary, highwater, to DIR
# The Dockerfile's base image is replaced by one of the same name that has BusyBox, and the host's Go and its caches.
set -euo pipefail
repository=$(realpath "$1") dir=$(realpath "$2") work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
buildah() { unshare -mn buildah --root "$work/images" --runroot "$work/run" --storage-driver vfs "$@"; }

base=$work/base
install -D "$(command -v busybox)" "$base/bin/sh"
for program in cat find mkdir sleep sort xargs; do ln -s sh "$base/bin/$program"; done
install -D -m 644 /dev/null "$base/etc/ssl/certs/ca-certificates.crt"
mkdir "$base/tmp"
(cd "$repository" && go mod download)
name=$(buildah from scratch)
buildah copy -q "$name" "$base" /
# The command lets the same image hold the namespaces of a pod.
buildah config --env PATH=/goroot/bin:/bin --env GOCACHE=/cache --env GOMODCACHE=/modules --env GOPROXY=off \
	--cmd '/bin/sh -c "trap exit TERM; sleep 9999999 & wait"' "$name"
golang=$(awk '/^FROM .* AS build/ { print $(NF - 2) }' "$repository/docs/deploy/Dockerfile")
buildah commit -q --rm "$name" "$golang"

buildah build --isolation chroot --pull-never -v "$(go env GOROOT):/goroot:ro" -v "$(go env GOCACHE):/cache" \
	-v "$(go env GOMODCACHE):/modules" --ulimit "nofile=$(ulimit -Hn):$(ulimit -Hn)" --ulimit nproc=4096:4096 \
	-f "$repository/docs/deploy/Dockerfile" -t highwater "$repository"
rm -f "$dir"/{highwater,pause}.tar
buildah push -q highwater "docker-archive:$dir/highwater.tar:localhost/highwater:test"
buildah push -q "$golang" "docker-archive:$dir/pause.tar:localhost/pause:test"
root=$(buildah mount "$(buildah from --pull-never highwater)")
grep -q 'The Go Authors' "$root/usr/share/doc/highwater/THIRD_PARTY_LICENSES"
cp "$root/usr/bin/highwater" "$dir"
