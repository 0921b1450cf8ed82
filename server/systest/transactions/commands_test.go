package transactions

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/server/systest/harness/device"
	"github.com/highwater-log/highwater/server/systest/harness/process"
	"github.com/highwater-log/highwater/server/systest/harness/target"
)

// highwater is the path of the binary under test.
var highwater string

func TestMain(m *testing.M) { os.Exit(device.Main(process.Tests{M: m, Path: &highwater})) }

func TestCommands(t *testing.T) {
	c := target.Highwater(t, highwater, 1, "transaction.state.log.num.partitions=2",
		"offsets.topic.num.partitions=1", "group.initial.rebalance.delay.ms=0")
	c.CreateTopic(t, "t", 1)
	run := func(command string, code int, want string) {
		t.Helper()
		r := c.Command(t, strings.Fields(command)...)
		if got := r.Stdout + r.Stderr; r.Code != code || !regexp.MustCompile(want).MatchString(got) {
			t.Fatalf("%s: got exit code %d and %q, want %d and %q", command, r.Code, got, code, want)
		}
	}
	begin := func(id string) *kgo.Client {
		cl := c.Client(t, kgo.TransactionalID(id), kgo.TransactionTimeout(10*time.Minute))
		target.Must(t, cl.BeginTransaction())
		target.Must(t, cl.ProduceSync(t.Context(), &kgo.Record{Topic: "t", Value: []byte(id)}).FirstErr())
		return cl
	}
	run("txn list --output json", 0, `^\[\]`)
	target.Must(t, begin("committed").EndTransaction(t.Context(), kgo.TryCommit))
	aborted := begin("aborted")
	begin("open")
	run("txn list --state Ongoing --regex c.*|o.*", 0, `^TRANS.*\nopen +Ongoing.*\n$`)
	run("txn describe open", 0, `t \[0\]`)
	run("txn describe nothing", 1, "does not exist")
	run("txn describe --topic nothing", 1, "does not exist")
	run("txn list --state open", 2, "Ongoing")
	run("txn abort --topic t", 2, "together")
	run("consume t --isolation serializable", 2, "read_committed")
	run("txn abort committed", 1, "no transaction to abort")
	run("txn abort aborted", 0, "Fenced")
	if aborted.EndTransaction(t.Context(), kgo.TryCommit) == nil {
		t.Fatal("the fenced producer committed")
	}

	// The last stable offset now follows an aborted record whose marker is not readable yet.
	run("consume t", 0, "^committed\n.*open transaction at offset 3.*\n$")
	run("consume t --isolation read_uncommitted", 0, "^committed\naborted\nopen\n$")
	run("consume t --isolation read_committed", 0, "^committed\n$")
	run("consume t --isolation read_committed --group g", 0, "^committed\n$")
	run("consume t --isolation read_committed --group late --from 4", 0, "^$")
	run("group describe late --output json", 0, `"committed": 4,`)
	run("group reset g --to 1", 0, "")
	run("group describe g --output json", 0, `"lag_seconds": (0\.|[1-9])`) // of the open transaction
	run("txn abort --topic t --partition 9 --start-offset 3", 1, "no partition 9")

	const abortAt = "txn abort --topic t --partition 0 --start-offset "
	run("txn describe --topic t", 0, `\n0 +3 .* open +false\n$`)
	run(abortAt+"3", 1, "is not hanging")
	run(abortAt+"0", 1, "no open transaction")
	_, err := kadm.NewClient(c.Client(t)).DeleteTopic(t.Context(), "__transaction_state")
	target.Must(t, err)
	run("txn describe --topic t", 0, `\n0 +3 .* true\n$`)
	run(abortAt+"3", 0, "Aborted")
	run("group describe g --output json", 0, `"lag_seconds": 0[^.]`) // only aborted records are left
	run("txn describe --topic t --output json", 0, `^\[\]`)
	run("consume t --isolation read_committed", 0, "^committed\n$")
}

func TestTransactionWithManyPartitions(t *testing.T) {
	const partitions = 200
	c := target.Highwater(t, highwater, 1, "transaction.state.log.num.partitions=1")
	c.CreateTopic(t, "t", partitions)
	cl := c.Client(t, kgo.TransactionalID("x"), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	for _, commit := range []kgo.TransactionEndTry{kgo.TryAbort, kgo.TryCommit, kgo.TryAbort} {
		var records []*kgo.Record
		for p := range int32(partitions) {
			records = append(records, &kgo.Record{Topic: "t", Partition: p, Value: fmt.Append(nil, commit)})
		}
		target.Must(t, cl.BeginTransaction())
		target.Must(t, cl.ProduceSync(t.Context(), records...).FirstErr())
		target.Must(t, cl.EndTransaction(t.Context(), commit))
	}
	r := process.Run(t, time.Minute, highwater, "consume", "t", "--isolation", "read_committed", "-b", c.Bootstrap())
	if r.Stdout != strings.Repeat("true\n", partitions) {
		t.Fatalf("got %q, want one committed record per partition: %s", r.Stdout, r.Stderr)
	}
}
