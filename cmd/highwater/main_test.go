package main

import (
	"bytes"
	"context"
	"encoding/json"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/pflag"

	"github.com/highwater-log/highwater/cmd/highwater/internal/cli"
	"github.com/highwater-log/highwater/core/coretest/golden"
	"github.com/highwater-log/highwater/server/buildinfo"
	"github.com/highwater-log/highwater/server/config"
)

// runCommand runs one command line and returns its exit code and output.
func runCommand(args ...string) (code int, stdout, stderr string) {
	var out, errs bytes.Buffer
	root := newRoot()
	root.SetArgs(args)
	root.SetOut(&out)
	root.SetErr(&errs)
	code = cli.ReportError(&errs, root.ExecuteContext(context.Background()))
	return code, out.String(), errs.String()
}

func TestUsageErrors_Exit2WithHint(t *testing.T) {
	for _, c := range []struct {
		args string
		want string
	}{
		{"serv", `"serve"`},
		{"topic creat t", `"create"`},
		{"topic create", "TOPIC"},
		{"topic create a b", "TOPIC"},
		{"topic create t --partition 3", `did you mean "--partitions"`},
		{"topic create t --partitions many", "many"},
		{"topic create t --config x", "KEY=VALUE"},
		{"topic alter t", "nothing to change"},
		{"topic alter t --partitions 0", "at least one"},
		{"topic alter t --partitions 4294967297", "4294967297"},
		{"topic alter t --config x", "KEY=VALUE"},
		{"topic alter t --config a=1 --config a=2", "twice"},
		{"topic alter t --config a=1 --delete-config a", "twice"},
		{"topic alter t --delete-config a --delete-config a", "twice"},
		{"topic list --output yaml", "text or json"},
		{"topic list -b nowhere", "HOST:PORT"},
		{"produce t --acks most", "all, 1 or 0"},
		{"produce t -z brotli", "gzip"},
		{"consume t -f %", "--format"},
		{"consume t --group g -p 0", "--partition"},
		{"consume t --group=", "group name"},
		{"group list --regex (", "--regex"},
		{"group describe", "names or --regex"},
		{"group delete --regex=", "names or --regex"},
		{"group delete g --regex g", "names or --regex"},
		{"group reset g", "--to must be"},
		{"group reset g --to soon", `"soon"`},
		{"group reset g --to end --topic t:", "partition number"},
		{"group reset g --to end --topic t:-1", "partition number"},
		{"group reset g --to end --topic t --topic t:0", "different topic"},
		{"config explain node.idd", `did you mean "node.id"`},
		{"verify --skip reads", "offsets or transactions"},
		{"verify --config retention.ms=1", "--retain"},
		{"verify --partitions 1", "between 2 and 256"},
		{"verify --duration -1s", "negative"},
		{"bench disk -Z", "unknown flag -Z"},
		{"topic list --bootstrap x", `did you mean "--bootstrap-server"?`},
		{"profile create p --bootstrap-server x", `did you mean "--bootstrap"?`},
		{"bench disk --nope", "unknown flag --nope"},
	} {
		code, _, stderr := runCommand(strings.Fields(c.args)...)
		if code != cli.ExitUsage || !strings.Contains(stderr, c.want) {
			t.Errorf("%s: exit %d, %q; want exit %d and %q", c.args, code, stderr, cli.ExitUsage, c.want)
		}
	}
}

func TestClients_ReportUnreachableBroker(t *testing.T) {
	code, _, stderr := runCommand("topic", "list", "-b", "127.0.0.1:1", "--timeout", "1s")
	if code != cli.ExitError && code != cli.ExitTimeout || !strings.Contains(stderr, "127.0.0.1:1") {
		t.Errorf("exit %d, %q", code, stderr)
	}
}

func TestEveryCommandHasHelp(t *testing.T) {
	root := newRoot()
	for _, cmd := range root.Commands() {
		if cmd.Short == "" || strings.HasSuffix(cmd.Short, ".") {
			t.Errorf("%s: short help %q", cmd.Name(), cmd.Short)
		}
		if code, stdout, _ := runCommand(cmd.Name(), "--help"); code != cli.ExitOK ||
			!strings.Contains(stdout, "Usage:") {
			t.Errorf("%s --help: exit %d, %q", cmd.Name(), code, stdout)
		}
	}
}

// Scripts and deployment files depend on the commands, their flags and the configuration keys.
func TestCommandsAndKeys_AreFrozen(t *testing.T) {
	var lines []string
	for commands := newRoot().Commands(); len(commands) > 0; commands = commands[1:] {
		cmd := commands[0]
		if cmd.Hidden {
			continue
		}
		commands = append(commands, cmd.Commands()...)
		lines = append(lines, cmd.CommandPath()+"\n")
		cmd.LocalFlags().VisitAll(func(f *pflag.Flag) {
			if f.Hidden {
				return
			}
			lines = append(lines, cmd.CommandPath()+" --"+f.Name+"\n")
			if f.Shorthand != "" {
				lines = append(lines, cmd.CommandPath()+" -"+f.Shorthand+"\n")
			}
		})
	}
	for _, key := range config.Keys() {
		lines = append(lines, key.Name+"=\n")
	}
	slices.Sort(lines)
	golden.Frozen(t, "testdata/frozen.txt", strings.Join(lines, ""))
}

func TestVersionAndConfig_PrintJSON(t *testing.T) {
	code, stdout, stderr := runCommand("version", "--output", "json")
	var b buildinfo.Build
	if err := json.Unmarshal([]byte(stdout), &b); code != cli.ExitOK || err != nil || b.Go == "" {
		t.Errorf("version: exit %d, %q, %q: %v", code, stdout, stderr, err)
	}
	code, stdout, _ = runCommand("config", "explain", "--output", "json")
	var keys []config.Key
	if err := json.Unmarshal([]byte(stdout), &keys); code != cli.ExitOK || err != nil ||
		len(keys) != len(config.Keys()) {
		t.Errorf("config explain: exit %d, %d keys: %v", code, len(keys), err)
	}
}

func TestVersionFlag_MatchesCommand(t *testing.T) {
	_, want, _ := runCommand("version")
	if code, got, _ := runCommand("--version"); code != cli.ExitOK || got != want {
		t.Errorf("exit %d, %q; want %q", code, got, want)
	}
}
