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
)

// operator types commands that know one broker.
type operator struct {
	t  *testing.T
	at *process.Broker
}

// run is what a command prints; it must end with the exit code.
func (o operator) run(code int, stdin string, args ...string) string {
	o.t.Helper()
	ctx, cancel := context.WithTimeout(o.t.Context(), patience)
	defer cancel()
	cmd := process.Command(ctx, highwater, append(args, "-b", o.at.Address)...)
	cmd.Stdin = strings.NewReader(stdin)
	r := process.RunCommand(o.t, patience, cmd)
	if r.Code != code {
		o.t.Fatalf("highwater %s: exit %d, want %d\n%s%s", strings.Join(args, " "), r.Code, code, r.Stdout, r.Stderr)
	}
	o.t.Logf("$ highwater %s\n%s%s", strings.Join(args, " "), r.Stdout, r.Stderr)
	return r.Stdout
}

// status is what cluster status finds, with counts, once that is want.
func (o operator) status(want ...string) {
	o.t.Helper()
	slices.Sort(want)
	var found []string
	for begun := time.Now(); time.Since(begun) < patience; time.Sleep(100 * time.Millisecond) {
		r := process.Run(o.t, patience, highwater, "cluster", "status", "--output", "json", "-b", o.at.Address)
		var f struct {
			Findings []struct {
				ID    string `json:"id"`
				Count int    `json:"count"`
			} `json:"findings"`
		}
		if err := json.Unmarshal([]byte(r.Stdout), &f); err != nil {
			o.t.Fatalf("%v in %s%s", err, r.Stdout, r.Stderr)
		}
		found = nil
		for _, one := range f.Findings {
			found = append(found, fmt.Sprint(one.ID, " ", one.Count))
		}
		slices.Sort(found)
		if slices.Equal(found, want) {
			if bad := len(found) > 0; bad != (r.Code == 10) || !bad && r.Code != 0 {
				o.t.Errorf("exit %d with %v", r.Code, found)
			}
			return
		}
	}
	o.t.Fatalf("cluster status finds %v, want %v", found, want)
}

// partition is what topic describe says of partition 0.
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
	var facts struct {
		Partitions []partition `json:"partitions"`
	}
	if err := json.Unmarshal([]byte(o.run(0, "", "topic", "describe", topic, "--output", "json")), &facts); err != nil {
		o.t.Fatal(err)
	}
	return facts.Partitions[0]
}

// TestCluster_OperatorsSeeWhatHappensToReplicas kills a leader and starts it again, and has the commands tell of it. A consumer reads through it
// all, and asks the new leader whether what it has read is there (KIP-320).
func TestCluster_OperatorsSeeWhatHappensToReplicas(t *testing.T) {
	brokers := start(t)
	o := operator{t, brokers[0]}
	o.run(0, "", "topic", "create", "orders")
	o.run(0, "one\ntwo\n", "produce", "orders")
	o.status()
	o.run(0, "", "cluster", "status")
	o.run(0, "", "topic", "describe", "orders")
	p := o.describe("orders")
	if len(p.ISR) != members || len(p.ELR) != 0 || p.HighWatermark != 2 || p.End != 2 || len(p.Logs) != members {
		t.Errorf("%+v", p)
	}
	reader := follow(t, brokers, "orders")
	reader.read(2)

	leader := brokers[p.Leader-1]
	leader.Kill(t)
	o.at = brokers[p.Leader%members]
	o.run(0, "three\n", "produce", "orders")
	reader.read(1)
	o.status("broker-fenced 1", "partitions-under-replicated 1", "quorum-without-spare 1", "voter-lagging 1")
	o.run(10, "", "cluster", "status")
	o.run(0, "", "topic", "describe", "orders")
	if now := o.describe("orders"); len(now.ISR) != members-1 || now.Leader == p.Leader || now.HighWatermark != 3 {
		t.Errorf("%+v", now)
	}
	if got := o.run(0, "", "consume", "orders"); got != "one\ntwo\nthree\n" {
		t.Errorf("consumed %q", got)
	}

	leader.Start(t)
	o.status()
	o.run(0, "four\n", "produce", "orders")
	reader.read(1)
	if now := o.describe("orders"); len(now.ISR) != members || now.HighWatermark != 4 ||
		!slices.Equal(now.Logs, slices.Repeat([]replica{{End: 4}}, members)) {
		t.Errorf("%+v", now)
	}
}

// follower is a consumer that lives through everything.
type follower struct {
	t  *testing.T
	cl *kgo.Client
}

func follow(t *testing.T, brokers []*process.Broker, topic string) follower {
	t.Helper()
	var at []string
	for _, b := range brokers {
		at = append(at, b.Address)
	}
	cl, err := kgo.NewClient(kgo.SeedBrokers(at...), kgo.ConsumeTopics(topic), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()), kgo.MetadataMinAge(10*time.Millisecond))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(cl.Close)
	return follower{t, cl}
}

// read takes the next n records. That something was lost would be told with them.
func (f follower) read(n int) {
	f.t.Helper()
	ctx, cancel := context.WithTimeout(f.t.Context(), patience)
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
