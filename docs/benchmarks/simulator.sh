#!/usr/bin/env bash
# Compares the simulator's events per CPU second in this tree with those of an earlier commit. It uses those of the
# first COUNT seeds of the profile replicas that have three brokers in both, and runs the two builds at once.
# It needs jq.
# Usage: docs/benchmarks/simulator.sh [COMMIT [COUNT [ROUNDS]]]
# OLD and NEW may name binaries that are already built, and SEEDS the list that an earlier comparison has printed.
set -euo pipefail
commit=${1:-12e129ea} count=${2:-250} rounds=${3:-5}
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
seeds=${SEEDS:-}
if [ -z "$seeds" ]; then
	for seed in $(seq "$count"); do
		if has_three_brokers "$OLD" "$seed" && has_three_brokers "$NEW" "$seed"; then
			seeds+=${seeds:+,}$seed
		fi
	done
fi
echo "seeds: $seeds"

# rate prints the events per CPU second of one sweep. The CPU time includes that of child processes.
rate() {
	"$1" sim sweep --profile replicas --seeds "$seeds" --jobs 1 --keep "" --shrink-for 0 --output json 2>/dev/null |
		jq '.events / .cpu_s | floor'
}

# The speed of a shared host changes from minute to minute, so both builds run at the same time. Where taskset exists,
# they also share one CPU, because the CPUs of a virtual machine can differ in speed.
if command -v taskset >/dev/null; then
	taskset -cp "$(taskset -cp $$ | sed 's/.*[ ,-]//')" $$ >/dev/null
fi
for _ in $(seq "$rounds"); do
	rate "$OLD" >"$dir/old-rate" &
	new=$(rate "$NEW")
	wait $!
	echo "$(cat "$dir/old-rate") $new" |
		awk '{ printf "events per CPU second: old %d, new %d, ratio %.2f\n", $1, $2, $2 / $1 }'
done | tee "$dir/rounds"
awk '{ print $NF }' "$dir/rounds" | sort -n |
	awk '{ r[NR] = $1 } END { printf "median ratio: %.2f\n", (r[int((NR + 1) / 2)] + r[int(NR / 2) + 1]) / 2 }'
