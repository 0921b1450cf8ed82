package record

import "testing"

func TestBatch_RunningChecksumDistinguishesSequences(t *testing.T) {
	run := func(list ...Batch) uint64 {
		sum := uint64(InitialChecksum)
		for _, b := range list {
			sum = b.RunningChecksum(sum)
		}
		return sum
	}
	with := func(at int) Batch { // flips a header bit
		b := sample()
		b[at] ^= 1
		return b
	}
	a, b := sample(), with(7)
	seen := map[uint64]string{run(): "nothing"}
	for name, list := range map[string][]Batch{
		"a": {a}, "b": {b}, "a, b": {a, b}, "b, a": {b, a}, "a, a": {a, a}, "a, b, a": {a, b, a},
		"another checksum": {with(17)},
		"another size":     {with(11)},
		"another epoch":    {with(15)},
		"another offset":   {with(0)},
	} {
		sum := run(list...)
		if other, ok := seen[sum]; ok || sum == 0 {
			t.Errorf("%s and %s have the same checksum %x", name, other, sum)
		}
		seen[sum] = name
	}
	if a.RunningChecksum(0) != 0 {
		t.Error("extending an unknown checksum did not return 0")
	}
}
