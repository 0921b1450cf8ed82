#!/bin/sh
# Prints the licenses of Go and of the modules in the binary. Run it in the repository's root.
# The output must not depend on the host, so it has no absolute path, and is sorted by bytes.
set -eu
export LC_ALL=C
go=${GO:-go}
modules=$("$go" list -deps -f '{{with .Module}}{{if not .Main}}{{.Path}}@{{.Version}} {{.Dir}}{{end}}{{end}}' ./cmd/highwater)
printf '%s %s\n%s\n' "$("$go" env GOVERSION)" "$("$go" env GOROOT)" "$modules" | sort -u | while read -r name dir; do
	printf '\n=== %s\n\n' "$name"
	find "$dir/" -maxdepth 1 \( -iname 'licen[cs]e*' -o -iname 'notice*' \) -type f -print0 | sort -z | xargs -0 -r cat
done
