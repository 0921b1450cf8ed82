package devcluster

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
)

func TestBrokerEnv_SharesOneBudget(t *testing.T) {
	file := filepath.Join(t.TempDir(), "server.properties")
	if err := os.WriteFile(file, []byte("memory.max.bytes=1GiB\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	const budget = "HIGHWATER_MEMORY_MAX_BYTES="
	for _, c := range []struct {
		name            string
		nodes           int
		available       int64
		args, env, want []string
	}{
		{"large host", 3, 64 << 30, nil, nil, []string{budget + "536870912"}},
		{"small host", 2, 4 << 30, nil, nil, []string{budget + "536870912"}},
		{"many brokers", 9, 8 << 30, nil, nil, []string{budget + "268435456"}},
		{"many shards", 3, 8 << 30, []string{"--log-level", "debug", "--shards", "7"}, nil,
			[]string{budget + "771751936"}},
		{"set in the environment", 3, 8 << 30, nil, []string{budget + "10%"}, []string{budget + "10%"}},
		{"set in a file", 3, 8 << 30, []string{"--config", file}, nil, nil},
	} {
		dev := cluster{nodes: c.nodes, extraArgs: c.args}
		if got := dev.brokerEnv(c.env, c.available); !slices.Equal(got, c.want) {
			t.Errorf("%s: got %q, want %q", c.name, got, c.want)
		}
	}
}
