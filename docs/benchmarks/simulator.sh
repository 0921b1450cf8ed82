#!/usr/bin/env bash
# Compares the simulator's events per CPU second in this tree with those of an earlier commit. It uses those of the
# first SEEDS seeds of the profile replicas that have three brokers in both, and runs the two builds in turn.
# Usage: docs/benchmarks/simulator.sh [COMMIT [SEEDS [ROUNDS]]]
# OLD and NEW may name binaries that are already built.
set -euo pipefail
commit=${1:-12e129ea} candidates=${2:-300} rounds=${3:-3}
root=$(git -C "$(dirname "$0")" rev-parse --show-toplevel)
dir=$(mktemp -d)
trap 'rm -rf "$dir"' EXIT
if [ -z "${OLD:-}" ]; then
	git -C "$root" archive "$commit" | tar -x -C "$dir"
	go -C "$dir" build -o "${OLD:=$dir/old}" ./cmd/highwater
fi
if [ -z "${NEW:-}" ]; then
	go -C "$root" build -o "${NEW:=$dir/new}" ./cmd/highwater
fi

has_three_brokers() {
	"$1" sim run --profile replicas --seed "$2" --plan "$dir/plan" >/dev/null && grep -q '"nodes":3[,}]' "$dir/plan"
}
seeds=
for seed in $(seq "$candidates"); do
	if has_three_brokers "$OLD" "$seed" && has_three_brokers "$NEW" "$seed"; then
		seeds+=${seeds:+,}$seed
	fi
done
echo "seeds: $seeds"

# sweep prints a label, the events and the CPU seconds, which include those of child processes.
sweep() {
	"$2" sim sweep --profile replicas --seeds "$seeds" --jobs 1 --keep "" --shrink-for 0 2>/dev/null | tail -n 1 |
		awk -v label="$1" -F '[ =]' '{
			for (i = 1; i < NF; i += 2) total[$i] = $(i + 1)
			print label, total["events_per_s"] * total["wall"], total["cpu"]
		}'
}
for _ in $(seq "$rounds"); do
	sweep old "$OLD"
	sweep new "$NEW"
done | awk '{ events[$1] += $2; cpu[$1] += $3; printf "%s: %d events in %.1f CPU seconds\n", $1, $2, $3 } END {
	old = events["old"] / cpu["old"]; new = events["new"] / cpu["new"]
	printf "events per CPU second: old %d, new %d, ratio %.2f\n", old, new, new / old
}'
