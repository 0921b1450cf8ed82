package main

import (
	"context"
	"encoding/json"
	"net"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/cmd/highwater/internal/cli"
	"github.com/highwater-log/highwater/server/admin"
)

// wantOutput runs a command against a broker, and checks its exit code and that its output has a text, whatever the
// widths of its columns.
func wantOutput(t *testing.T, address, line string, wantCode int, want string) string {
	t.Helper()
	code, stdout, stderr := runCommand(append(strings.Fields(line), "-b", address)...)
	if code != wantCode || !strings.Contains(strings.Join(strings.Fields(stdout+stderr), " "), want) {
		t.Fatalf("%s: exit %d, %s%s\nwant exit %d and %q", line, code, stdout, stderr, wantCode, want)
	}
	return stdout
}

func TestClusterConfig(t *testing.T) {
	t.Parallel()
	address := sharedServer(t).Address
	const key = "log.cleaner.io.max.bytes.per.second" // which no other test depends on
	for _, step := range []struct {
		line string
		code int
		want string
	}{
		{"get", cli.ExitOK, "journal.bytes 1 startup no 67108864"},
		{"get KEY", cli.ExitOK, "KEY 1 default yes 0"},
		{"set KEY=1GiB --dry-run", cli.ExitOK, "would set KEY=1073741824 for all brokers broker 1: replaces default 0"},
		{"set KEY=1 node.id=2", cli.ExitError, "node.id dynamically: it is only read at startup"},
		{"set KEY=fast", cli.ExitError, "whole number"},
		{"set KEY=1 --broker 9", cli.ExitError, `No broker "9" is registered`},
		{"get KEY", cli.ExitOK, "KEY 1 default yes 0"},
		{"set KEY=1000000000", cli.ExitOK, "set KEY=1000000000 for all brokers"},
		{"get", cli.ExitOK, "KEY 1 cluster yes 1000000000 (overrides default 0)"},
		{"set KEY=2GB --broker 1", cli.ExitOK, "for broker 1 broker 1: replaces cluster 1000000000"},
		{"get KEY --broker 1", cli.ExitOK, "KEY 1 broker yes 2000000000 (overrides cluster 1000000000)"},
		{"unset KEY --broker 1 --dry-run", cli.ExitOK, "returns from 2000000000 to cluster 1000000000"},
		{"unset KEY", cli.ExitOK, "keeps its own value 2000000000"},
		{"unset KEY --broker 1 --output json", cli.ExitOK, `"applied": true`},
		{"get KEY", cli.ExitOK, "KEY 1 default yes 0"},
		{"get logging.levle", cli.ExitUsage, `did you mean "logging.level"`},
		{"get --broker 9", cli.ExitError, "broker 9 is not registered"},
		{"set KEY=1 --broker=", cli.ExitUsage, "not a valid node ID"},
		{"set KEY", cli.ExitUsage, "KEY=VALUE"},
		{"unset", cli.ExitUsage, "nothing to change"},
	} {
		named := strings.NewReplacer("KEY=VALUE", "KEY=VALUE", "KEY", key)
		wantOutput(t, address, "cluster config "+named.Replace(step.line), step.code, named.Replace(step.want))
	}

	var configs []admin.BrokerConfig
	all := wantOutput(t, address, "cluster config get --all --output json", cli.ExitOK, "")
	if err := json.Unmarshal([]byte(all), &configs); err != nil {
		t.Fatal(err)
	}
	i := slices.IndexFunc(configs, func(c admin.BrokerConfig) bool { return c.Secret })
	if i < 0 || configs[i].Value != nil {
		t.Fatalf("no secret config, or one with a value: %s", all)
	}
	wantOutput(t, address, "cluster config get "+configs[i].Key, cli.ExitOK, "(secret)")
}

func TestClusterConfig_SurvivesLostConnection(t *testing.T) {
	t.Parallel()
	var dials atomic.Int32
	dial := func(ctx context.Context, network, address string) (net.Conn, error) {
		if n := dials.Add(1); n > 1 {
			return new(net.Dialer).DialContext(ctx, network, address)
		}
		return nil, os.NewSyscallError("read", syscall.ECONNRESET)
	}
	cl, err := admin.NewClient(t.Context(), "test", kgo.SeedBrokers(sharedServer(t).Address), kgo.Dialer(dial))
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close()
	changes := []admin.ConfigChange{{Key: "logging.level"}}
	if err := admin.AlterBrokerConfigs(t.Context(), cl, admin.AllBrokers, changes, true); err != nil {
		t.Error(err)
	}
}

func TestProduce_ToOnePartition(t *testing.T) {
	t.Parallel()
	address := sharedServer(t).Address
	wantOutput(t, address, "produce aimed --partition 0", cli.ExitError, "does not exist")
	wantOutput(t, address, "topic create aimed --partitions 3", cli.ExitOK, "")
	wantOutput(t, address, "produce aimed --partition 3", cli.ExitError, "its partitions are 0 to 2")
	wantOutput(t, address, "produce aimed --partition -2", cli.ExitUsage, "--partition")
	input := strings.NewReader("a:1\nb:2\nc:3\nd:4\n")
	if code, stderr := runWithInput(t.Context(), input, "produce aimed --key-delim : -p 2 -b "+address); code != 0 {
		t.Fatal(stderr)
	}
	wantOutput(t, address, "consume aimed --partition 2", cli.ExitOK, "1 2 3 4")
}

func TestMirror_WithoutItsSource(t *testing.T) {
	t.Parallel()
	address := sharedServer(t).Address
	runCommand("mirror", "create", "lost", "--source", "127.0.0.1:1", "--topics", "x", "-b", address)
	wantOutput(t, address, "mirror list --output json", cli.ExitOK, `"lag_records": null, "lag_seconds": null`)

	wantOutput(t, address, "topic create checkpoints", cli.ExitOK, "")
	wantOutput(t, address, "group reset __mirror.other --to end --topic checkpoints", cli.ExitOK, "")
	if listed := wantOutput(t, address, "group list", cli.ExitOK, ""); strings.Contains(listed, "__mirror") {
		t.Errorf("the group of a mirror is listed:\n%s", listed)
	}
	wantOutput(t, address, "group delete __mirror.other", cli.ExitUsage, "holds the progress of a mirror")
}
