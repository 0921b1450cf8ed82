package simserve

import (
	"context"
	"encoding/json"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/cmd/highwater/internal/cli"
)

func execute(ctx context.Context, w io.Writer, args ...string) int {
	cmd := NewCommand()
	cmd.SilenceUsage, cmd.SilenceErrors = true, true
	cmd.SetArgs(append([]string{"--port=0"}, args...))
	cmd.SetOut(w)
	return cli.ReportError(w, cmd.ExecuteContext(ctx))
}

// lines decodes each write as a line. Other output becomes the line's reason.
type lines chan line

func (c lines) Write(p []byte) (int, error) {
	var l line
	if json.Unmarshal(p, &l) != nil {
		l.Reason = string(p)
	}
	c <- l
	return len(p), nil
}

// start runs the command until stop is called, which returns the last line.
func start(t *testing.T, args ...string) (out lines, stop func() line) {
	ctx, cancel := context.WithCancel(t.Context())
	out = make(lines, 16)
	go func() {
		defer close(out)
		execute(ctx, out, append(args, "--output=json")...)
	}()
	return out, func() (last line) {
		cancel()
		for last = range out {
			t.Logf("%+v", last)
		}
		return last
	}
}

func TestServe_InjectsFaultsOverTCP(t *testing.T) {
	out, stop := start(t, "--topic=t", "--fault=drop-response Produce")
	client, err := kgo.NewClient(kgo.SeedBrokers(strings.Split((<-out).Bootstrap, ",")...),
		kgo.DisableIdempotentWrite(), kgo.MetadataMinAge(100*time.Millisecond))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	if r, err := client.ProduceSync(t.Context(), &kgo.Record{Topic: "t"}).First(); err != nil || r.Offset == 0 {
		t.Errorf("got offset %d and error %v, want the offset of a retry", r.Offset, err)
	}
	if last := stop(); last.Event != "passed" {
		t.Errorf("the last line is %+v", last)
	}
}

func TestServe_InjectsRandomFaults(t *testing.T) {
	out, stop := start(t, "--fault-interval=20ms")
	var seen []string
	for l := range out {
		if !slices.Contains(seen, l.Fault) && l.Event == "fired" {
			seen = append(seen, l.Fault)
		}
		if len(seen) == 3 {
			break
		}
	}
	if last := stop(); last.Event != "passed" {
		t.Errorf("after %q, the last line is %+v", seen, last)
	}
}

func TestServe_ExitCodes(t *testing.T) {
	for _, c := range []struct {
		arg  string
		code int
		want string
	}{
		{"--fault=kill broker:0", cli.ExitOK, "all checks passed"},
		{"--fault=kill leader:typo:0", cli.ExitFinding, "never fired"},
		{"--fault=kil all", cli.ExitUsage, "unknown kind"},
		{"--fault=kill broker:1", cli.ExitUsage, "no broker 1"},
		{"--nodes=0", cli.ExitUsage, "--nodes"},
		{"--port=65536", cli.ExitUsage, "--port"},
		{"--topic=t:x", cli.ExitUsage, "NAME:PARTITIONS"},
		{"--set=num.partition=1", cli.ExitUsage, "num.partitions"},
		{"--fault-interval=-1s", cli.ExitUsage, "--fault-interval"},
	} {
		var out strings.Builder
		if code := execute(t.Context(), &out, "--nodes=1", "--duration=1ms", c.arg); code != c.code ||
			!strings.Contains(out.String(), c.want) {
			t.Errorf("%s: exit code %d, want %d and %q:\n%s", c.arg, code, c.code, c.want, &out)
		}
	}
}

func TestServe_TakesClusterFile(t *testing.T) {
	out, stop := start(t, "--cluster=../../../../sim/shape/testdata/one-rack.yaml", "--fault-interval=0")
	if ready := <-out; strings.Count(ready.Bootstrap, ",") != 4 {
		t.Errorf("got %+v, want five brokers", ready)
	}
	if last := stop(); last.Event != "passed" {
		t.Errorf("the last line is %+v", last)
	}
}
