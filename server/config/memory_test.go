package config

import (
	"strings"
	"testing"
	"testing/fstest"
)

func TestAvailableMemory(t *testing.T) {
	const host = 8 << 30
	for _, c := range []struct {
		name, cgroup, file, limit string
		want                      int64
	}{
		{"unlimited", "0::/a/b", "a/b/memory.max", "max", host},
		{"own limit", "0::/a/b", "a/b/memory.max", "1000", 1000},
		{"parent", "0::/a/b", "a/memory.high", "1000", 1000},
		{"sibling", "0::/a/b", "a/c/memory.max", "1000", host},
		{"version 1 container", "5:cpu:/x\n4:memory:/docker/1\n0::/", "memory/memory.limit_in_bytes", "1000", 1000},
		{"version 1 unlimited", "4:memory:/", "memory/memory.limit_in_bytes", "9223372036854771712", host},
	} {
		got := availableMemory(fstest.MapFS{
			"proc/meminfo":            {Data: []byte("MemTotal:        8388608 kB\nMemFree: 1 kB\n")},
			"proc/self/cgroup":        {Data: []byte(c.cgroup + "\n")},
			"sys/fs/cgroup/" + c.file: {Data: []byte(c.limit + "\n")},
		})
		if got != c.want {
			t.Errorf("%s: got %d, want %d", c.name, got, c.want)
		}
	}
}

func TestMemoryBudget_Values(t *testing.T) {
	for value, want := range map[string]int64{
		"512MiB": 512 << 20, "50%": AvailableMemory() / 100 * 50, "0": 0, "-1": 0, "0%": 0, "101%": 0, "half": 0,
	} {
		c, err := Load("", nil, []Setting{{Key: MemoryMax, Value: value}})
		if (err != nil) != (want == 0) || err == nil && int64(c.Memory) != want {
			t.Errorf("%s: got %d, %v, want %d", value, c.Memory, err, want)
		}
	}
}

func TestFitMemory(t *testing.T) {
	for _, c := range []struct {
		budget, key, value, refusal string
		journal                     int64
	}{
		{"16GiB", NodeID, "1", "", 256 << 20},
		{"256MiB", NodeID, "1", "", 64 << 20},
		{"512MiB", JournalSize, "128MiB", "", 128 << 20},
		{"255MiB", NodeID, "1", "at least 256 MiB: raise it, or lower num.shards (2)", 0},
		{"512MiB", JournalSize, "1GiB", "or lower journal.bytes", 0},
	} {
		cfg, err := Load("", nil, []Setting{{Key: MemoryMax, Value: c.budget}, {Key: c.key, Value: c.value}})
		if err != nil {
			t.Fatal(err)
		}
		err = cfg.FitMemory(2)
		if err == nil && cfg.JournalBytes != c.journal ||
			err != nil && (c.refusal == "" || !strings.Contains(err.Error(), c.refusal)) {
			t.Errorf("%+v: got a journal of %d bytes and error %v", c, cfg.JournalBytes, err)
		}
	}
}
