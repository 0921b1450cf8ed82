package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/cmd/highwater/internal/cli"
	"github.com/highwater-log/highwater/server/admin/groups"
)

// groupFixture is a broker with the topic t. Partition 0 has one compressed batch with the values 0 to 4, which are
// from five hours to one hour old. Partition 1 is empty.
type groupFixture struct {
	*testing.T
	address string
}

func (f groupFixture) client(opts ...kgo.Opt) *kgo.Client {
	cl, err := kgo.NewClient(append(opts, kgo.SeedBrokers(f.address))...)
	if err != nil {
		f.Fatal(err)
	}
	f.Cleanup(cl.Close)
	return cl
}

// run checks the exit code and a part of the output, in which white space is collapsed. It returns stdout.
func (f groupFixture) run(wantCode int, want, line string, args ...string) string {
	f.Helper()
	code, stdout, stderr := runCommand(slices.Concat(strings.Fields(line), args, []string{"-b", f.address})...)
	if code != wantCode || !strings.Contains(strings.Join(strings.Fields(stdout+stderr), " "), want) {
		f.Fatalf("%s %q: exit %d, want %d and %q:\n%s%s", line, args, code, wantCode, want, stdout, stderr)
	}
	return stdout
}

// await waits until the group's description satisfies done.
func (f groupFixture) await(group string, done func(groups.Description) bool) {
	f.Helper()
	for begun := time.Now(); ; time.Sleep(20 * time.Millisecond) {
		_, stdout, _ := runCommand("group", "describe", group, "--output", "json", "-b", f.address)
		var d []groups.Description
		if json.Unmarshal([]byte(stdout), &d) == nil && done(d[0]) {
			return
		}
		if time.Since(begun) > time.Minute {
			f.Fatalf("timed out waiting for group %s: %s", group, stdout)
		}
	}
}

func TestGroupCommands(t *testing.T) {
	t.Parallel()
	f := groupFixture{t, startServer(t).Address}
	f.run(cli.ExitOK, "[]", "group list --lag --output json")
	f.run(cli.ExitOK, "", "topic create t --partitions 2")
	var records []*kgo.Record
	for i := range 5 {
		records = append(records, &kgo.Record{
			Topic: "t", Key: make([]byte, 100), Value: fmt.Append(nil, i),
			Timestamp: time.Now().Add(time.Duration(i-5) * time.Hour),
		})
	}
	producer := f.client(kgo.RecordPartitioner(kgo.ManualPartitioner()))
	if err := producer.ProduceSync(t.Context(), records...).FirstErr(); err != nil {
		t.Fatal(err)
	}
	for name, test := range map[string]func(groupFixture){
		"consume": testConsumeGroup, "reset": testGroupReset, "patterns": testGroupPatterns, "active": testActiveGroups,
		"marker": testLagAtMarker,
	} {
		t.Run(name, func(t *testing.T) { test(groupFixture{t, f.address}) })
	}

	// Deleted records do not count as lag, and a consumer skips them.
	f.run(cli.ExitOK, "", "group reset late --topic t --to start")
	f.run(cli.ExitOK, "", "topic delete-records t -p 0 --before 3")
	f.run(cli.ExitOK, "t 0 3 0 5 2 2h", "group describe late")
	f.run(cli.ExitOK, "late t 0 0 3", "group reset late --to 1 --dry-run")
	f.run(cli.ExitOK, "", "topic delete-records t --before end")
	f.run(cli.ExitOK, "", "consume t --group late")
}

func testConsumeGroup(f groupFixture) {
	consume := func(want, flags string) {
		f.Helper()
		if got := f.run(cli.ExitOK, "", "consume t -f %v "+flags); got != want {
			f.Fatalf("%s: got %q, want %q", flags, got, want)
		}
	}
	r, w := io.Pipe()
	r.Close()
	root := newRoot()
	root.SetArgs([]string{"consume", "t", "-g", "c", "-b", f.address})
	root.SetOut(w)
	if err := root.ExecuteContext(f.Context()); !errors.Is(err, io.ErrClosedPipe) {
		f.Fatalf("got %v, want a write error", err)
	}
	consume("01", "-g c -n 2") // the failed run committed no record
	f.run(cli.ExitOK, "t 0 0 2 5 3 3h", "group describe c")
	consume("234", "-g c --from end")
	consume("", "-g c")
	f.run(cli.ExitOK, "t 0 0 5 5 0 0s", "group describe c")
	consume("", "-g tail --from end")
	f.run(cli.ExitOK, "t 0 0 5 5 0 0s", "group describe tail")
}

func testGroupReset(f groupFixture) {
	f.run(cli.ExitError, "does not exist", "group reset r --to start")
	f.run(cli.ExitError, `topic "none"`, "group reset r --to start --topic t --topic none")
	f.run(cli.ExitError, "partition t-2", "group reset r --to start --topic t:0,2")
	f.run(cli.ExitOK, "r t 0 - 1 dry run", "group reset r --to 1 --topic t:0 --dry-run")
	f.run(cli.ExitError, "does not exist", "group describe r")
	f.run(cli.ExitOK, "", "group reset r --to 1 --topic t:0")
	from := 1
	for to, want := range map[string]int{
		"start": 0, "end": 5, "2": 2, "99": 5, "-1": 4, "-99": 0, "3h30m ago": 2, "1m ago": 5, "2d": 0,
		"1969-12-31T23:59:59.999Z": 0, time.Now().Add(-150 * time.Minute).Format(time.RFC3339): 3,
	} {
		f.run(cli.ExitOK, fmt.Sprintf("r t 0 %d %d r t 1", from, want), "group reset r --to", to)
		from = want
	}
}

func testGroupPatterns(f groupFixture) {
	f.run(cli.ExitOK, `"p\x1b"`, "group reset --topic t --to 1 p1 p1 p2 p2x", "p\x1b")
	f.run(cli.ExitOK, "p2 t 0 1 4", `group reset --regex p|p\d --to 4`)
	f.run(cli.ExitOK, " 0 1 1h", "group list --lag --regex p1")
	f.run(cli.ExitOK, " 0 4 4h", "group list --lag --regex p2x")
	f.run(cli.ExitOK, "would delete group p1", `group delete --regex p\d --dry-run`)
	f.run(cli.ExitOK, "deleted group p1 deleted group p2", `group delete --regex p\d`)
	f.run(cli.ExitError, "no group", `group delete --regex p\d`)
	f.run(cli.ExitOK, "p2x classic Empty", "group list")
	f.run(cli.ExitError, "deleted group p2x", "group delete p1 p2x")
}

// A group that has consumed everything but a transaction marker has no time lag.
func testLagAtMarker(f groupFixture) {
	f.run(cli.ExitOK, "", "topic create txn --partitions 1")
	cl := f.client(kgo.TransactionalID("id"))
	if err := errors.Join(cl.BeginTransaction(), cl.ProduceSync(f.Context(), &kgo.Record{Topic: "txn"}).FirstErr(),
		cl.EndTransaction(f.Context(), kgo.TryCommit)); err != nil {
		f.Fatal(err)
	}
	f.run(cli.ExitOK, "", "group reset m --topic txn --to 1")
	f.await("m", func(d groups.Description) bool { return *d.Offsets == 1 })
	f.run(cli.ExitOK, `"lag": 1, "lag_seconds": 0 }`, "group describe m --output json")
}

func testActiveGroups(f groupFixture) {
	f.client(kgo.ConsumerGroup("consumer"), kgo.ConsumeTopics("t"), kgo.ServerSideBalancer())
	ctx, interrupt := context.WithCancel(f.Context())
	defer interrupt()
	exited := make(chan string, 1)
	go func() { exited <- fmt.Sprint(runWithInput(ctx, nil, "consume t --follow -g classic -b "+f.address)) }()
	for _, name := range []string{"classic", "consumer"} {
		f.await(name, func(d groups.Description) bool {
			return d.Type == name && len(d.Partitions) == 2 && d.Partitions[1].Member == d.Members[0].ID
		})
		f.run(cli.ExitError, "stop them first", "group reset --to start --dry-run", name)
		f.run(cli.ExitError, "stop them first", "group delete", name)
	}
	f.run(cli.ExitOK, "t 0 0 - 5 - -", "group describe consumer")
	f.await("classic", func(d groups.Description) bool { return d.Offsets != nil && *d.Offsets == 0 })
	interrupt()
	if got := <-exited; got != "0" {
		f.Errorf("interrupted consumer: exit %s", got)
	}
	f.run(cli.ExitOK, "deleted", "group delete classic") // it left the group
}
