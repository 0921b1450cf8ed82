#!/usr/bin/env bash
# Compares the CPU time of the failover example of an earlier commit, built with that commit and with this tree.
# Usage: docs/examples/failover/compare.sh [COMMIT [CASES [ROUNDS]]]
set -euo pipefail
commit=${1:-12e129ea} cases=${2:-200} rounds=${3:-3}
root=$(git -C "$(dirname "$0")" rev-parse --show-toplevel)
dir=$(mktemp -d)
trap 'rm -rf "$dir"' EXIT
git -C "$root" archive "$commit" | tar -x -C "$dir"
cd "$dir/docs/examples/failover"
rm speed_test.go
go test -vet=off -tags synctests -c -o "$dir/old.test" .
go mod edit -replace "github.com/highwater-log/highwater=$root"
go test -vet=off -tags synctests -mod=mod -c -o "$dir/new.test" .

TIMEFORMAT='%U %S'
for round in $(seq "$rounds"); do
	for build in old new; do
		printf '%s ' $build
		{ time "$dir/$build.test" -test.run '^TestShop$' -rapid.checks "$cases" -rapid.seed "$round" >&3; } 2>&1
	done
done 3>&2 | awk -v cases=$((cases * rounds)) '{ cpu[$1] += $2 + $3 } END {
	printf "cases per CPU second: old %.1f, new %.1f, ratio %.2f\n", cases / cpu["old"], cases / cpu["new"],
		cpu["old"] / cpu["new"]
}'
