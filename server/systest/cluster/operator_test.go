package cluster

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/server/systest/harness/process"
	"github.com/highwater-log/highwater/server/systest/harness/target"
)

// operator runs CLI commands against one bootstrap broker.
type operator struct {
	t  *testing.T
	at *process.Broker
}

// run runs a command, checks its exit code and returns its standard output.
func (o operator) run(code int, stdin string, args ...string) string {
	o.t.Helper()
	ctx, cancel := context.WithTimeout(o.t.Context(), timeout)
	defer cancel()
	cmd := process.Command(ctx, highwater, append(args, "-b", o.at.Address)...)
	cmd.Stdin = strings.NewReader(stdin)
	r := process.RunCommand(o.t, timeout, cmd)
	if r.Code != code {
		o.t.Fatalf("highwater %s: exit %d, want %d\n%s%s", strings.Join(args, " "), r.Code, code, r.Stdout, r.Stderr)
	}
	o.t.Logf("$ highwater %s\n%s%s", strings.Join(args, " "), r.Stdout, r.Stderr)
	return r.Stdout
}

// awaitStatus polls "cluster status" until its findings, formatted as "ID COUNT", equal want.
func (o operator) awaitStatus(want ...string) {
	o.t.Helper()
	slices.Sort(want)
	target.Eventually(o.t, timeout, func() error {
		r := process.Run(o.t, timeout, highwater, "cluster", "status", "--output", "json", "-b", o.at.Address)
		var f struct {
			Findings []struct {
				ID    string `json:"id"`
				Count int    `json:"count"`
			} `json:"findings"`
		}
		if err := json.Unmarshal([]byte(r.Stdout), &f); err != nil {
			o.t.Fatalf("%v in %s%s", err, r.Stdout, r.Stderr)
		}
		var found []string
		for _, one := range f.Findings {
			found = append(found, fmt.Sprint(one.ID, " ", one.Count))
		}
		slices.Sort(found)
		if !slices.Equal(found, want) {
			return fmt.Errorf("cluster status: got findings %v, want %v", found, want)
		}
		if len(found) == 0 && r.Code == 15 {
			return fmt.Errorf("cluster status is incomplete: %s", r.Stdout)
		}
		if bad := len(found) > 0; bad != (r.Code == 10) || !bad && r.Code != 0 {
			o.t.Errorf("exit %d with %v", r.Code, found)
		}
		return nil
	})
}

// partition is a partition in the JSON output of "topic describe".
type partition struct {
	Leader        int       `json:"leader"`
	ISR           []int32   `json:"isr"`
	ELR           []int32   `json:"elr"`
	HighWatermark int64     `json:"high_watermark"`
	End           int64     `json:"end"`
	Logs          []replica `json:"logs"`
}

type replica struct {
	End int64 `json:"end"`
	Lag int64 `json:"lag"`
}

func (o operator) describe(topic string) partition {
	o.t.Helper()
	var report struct {
		Partitions []partition `json:"partitions"`
	}
	out := o.run(0, "", "topic", "describe", topic, "--output", "json")
	if err := json.Unmarshal([]byte(out), &report); err != nil {
		o.t.Fatal(err)
	}
	return report.Partitions[0]
}

// The CLI reports replica state correctly while a leader is killed and restarted. A consumer reads throughout and
// validates its position with the new leader (KIP-320).
func TestCluster_CLIReportsReplicaState(t *testing.T) {
	brokers := start(t)
	o := operator{t, brokers[0]}
	o.run(0, "", "topic", "create", "orders")
	o.run(0, "one\ntwo\n", "produce", "orders")
	o.awaitStatus()
	o.run(0, "", "cluster", "status")
	o.run(0, "", "topic", "describe", "orders")
	p := o.describe("orders")
	if len(p.ISR) != members || len(p.ELR) != 0 || p.HighWatermark != 2 || p.End != 2 || len(p.Logs) != members {
		t.Errorf("%+v", p)
	}
	reader := newTailConsumer(t, brokers, "orders")
	reader.read(2)

	leader := brokers[p.Leader-1]
	leader.Kill(t)
	o.at = brokers[p.Leader%members]
	o.run(0, "three\n", "produce", "orders")
	reader.read(1)
	o.awaitStatus("broker-fenced 1", "partitions-under-replicated 1", "quorum-without-spare 1", "voter-lagging 1")
	o.run(10, "", "cluster", "status")
	o.run(0, "", "topic", "describe", "orders")
	if now := o.describe("orders"); len(now.ISR) != members-1 || now.Leader == p.Leader || now.HighWatermark != 3 {
		t.Errorf("%+v", now)
	}
	if got := o.run(0, "", "consume", "orders"); got != "one\ntwo\nthree\n" {
		t.Errorf("consumed %q", got)
	}

	leader.Start(t)
	o.awaitStatus()
	o.run(0, "four\n", "produce", "orders")
	reader.read(1)
	if now := o.describe("orders"); len(now.ISR) != members || now.HighWatermark != 4 ||
		!slices.Equal(now.Logs, slices.Repeat([]replica{{End: 4}}, members)) {
		t.Errorf("%+v", now)
	}
}

// tailConsumer is a consumer that stays connected for the whole test.
type tailConsumer struct {
	t  *testing.T
	cl *kgo.Client
}

func newTailConsumer(t *testing.T, brokers []*process.Broker, topic string) tailConsumer {
	t.Helper()
	var at []string
	for _, b := range brokers {
		at = append(at, b.Address)
	}
	cl, err := kgo.NewClient(kgo.SeedBrokers(at...), kgo.ConsumeTopics(topic),
		kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()), kgo.MetadataMinAge(10*time.Millisecond))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(cl.Close)
	return tailConsumer{t, cl}
}

// read consumes n records, and fails if the client detects data loss.
func (f tailConsumer) read(n int) {
	f.t.Helper()
	ctx, cancel := context.WithTimeout(f.t.Context(), timeout)
	defer cancel()
	for n > 0 {
		fetches := f.cl.PollRecords(ctx, n)
		for _, e := range fetches.Errors() {
			if loss := (*kgo.ErrDataLoss)(nil); errors.As(e.Err, &loss) || ctx.Err() != nil {
				f.t.Fatalf("%d records to go: %v", n, e.Err)
			}
		}
		n -= fetches.NumRecords()
	}
}
