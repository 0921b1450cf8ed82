package mirror

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/server/admin/mirrors"
	"github.com/highwater-log/highwater/server/systest/harness/target"
)

func failbackArgs(source *cluster, args ...string) []string {
	return append([]string{
		"mirror", "failback", "back", "--source", source.Bootstrap(), "--topics", ".*", "--refresh", "200ms",
		"--quiet-period", "1s",
	}, args...)
}

// promoteCopy copies the topic orders, and promotes the copy by force.
func promoteCopy(source, copied *cluster) {
	copied.mirror(0, "m", source, ".*")
	awaitOffsets(source.t, source, copied, "orders")
	copied.run(0, "mirror", "promote", "m", "--force")
}

// share accepts n records of the topic orders in the share group workers. It returns their values, and the member.
func (c *cluster) share(n int) (values string, member *kgo.Client) {
	c.t.Helper()
	member = c.Client(c.t, kgo.ShareGroup("workers"), kgo.ConsumeTopics("orders"))
	ctx, cancel := context.WithTimeout(c.t.Context(), timeout)
	defer cancel()
	for len(values) < n {
		fetches := member.PollFetches(ctx)
		target.Must(c.t, ctx.Err())
		for r := range fetches.RecordsAll() {
			values += string(r.Value)
			r.Ack(kgo.AckAccept)
		}
	}
	target.Must(c.t, member.FlushAcks(ctx))
	return values, member
}

func TestFailback_RewindsGroups(t *testing.T) {
	nightly(t)
	east, west := start(t, 1), start(t, 1)
	east.CreateTopic(t, "orders", 1)
	east.write("orders", 10, "s")
	promoteCopy(east, west)
	east.write("orders", 5, "l")
	west.write("orders", 8, "n")

	// The west has not repeated the work of these groups, whose results the east may discard.
	for _, group := range []string{"behind", "excluded"} {
		east.commit(group, 9)
		west.commit(group, 4)
	}
	east.commit("local", 9)
	east.run(0, "group", "config", "workers", "share.auto.offset.reset=earliest")
	_, member := east.share(15)

	args := failbackArgs(west, "--yes", "--exclude-groups", "excluded")
	printed := east.run(1, args...)
	wantText(t, printed, "rewind group behind in orders-0 from offset 9 to 4", "it has members",
		"rewind share group workers in orders-0 from offset 15 to 10")
	if n := strings.Count(printed, "\nrewind "); n != 2 || len(east.read("orders")) != 15 {
		t.Fatalf("%d groups are rewound, want 2, or records were discarded:\n%s", n, printed)
	}
	member.Close()
	east.run(0, args...)
	wantSame(t, west, east, "orders")
	east.awaitCommitted("behind", 4)
	if got, _ := east.share(3); !strings.HasPrefix(got, "nnn") || len(got) != 8 {
		t.Errorf("the share group receives %q, want the 8 new records", got)
	}
}

func TestFailback_AbortsTransactionsEverywhere(t *testing.T) {
	nightly(t)
	east, west := start(t, 1), start(t, 1)
	east.CreateTopic(t, "orders", 1)
	east.CreateTopic(t, "audit", 1)
	producer := east.Client(t, kgo.TransactionalID("bank"), kgo.TransactionTimeout(5*timeout))
	target.Must(t, producer.BeginTransaction())
	records := []*kgo.Record{{Topic: "orders", Value: []byte("transfer")}, {Topic: "audit", Value: []byte("transfer")}}
	target.Must(t, producer.ProduceSync(t.Context(), records...).FirstErr())
	west.mirror(0, "m", east, "orders")
	awaitOffsets(t, east, west, "orders")
	wantText(t, west.run(0, "mirror", "promote", "m", "--force"), "orders-0: aborted the transactions")

	wantText(t, east.run(10, failbackArgs(west, "--yes")...), "abort the open transaction of bank",
		"left out: topic audit", "the failback is complete")
	if err := producer.EndTransaction(t.Context(), kgo.TryCommit); !errors.Is(err, kerr.ProducerFenced) {
		t.Errorf("the commit returns %v, want PRODUCER_FENCED", err)
	}
	target.Eventually(t, timeout, func() error {
		_, got, _ := east.offsetsOf("orders")
		return target.Expect(got == "[0, 2) ", "the copy has the offsets %s, want a record and a marker", got)
	})
	if visible := fmt.Sprint(east.read("orders"), east.read("audit")); strings.Contains(visible, "transfer") {
		t.Errorf("a part of the transaction is visible: %s", visible)
	}

	west.deleteTopic("orders")
	west.CreateTopic(t, "orders", 1)
	target.Eventually(t, timeout, func() error {
		printed := east.Command(t, "cluster", "status").Stdout
		return target.Expect(strings.Contains(printed, "is not being copied (recreated)"), "no finding:\n%s", printed)
	})
}

func TestFailback_EmptyLogEndsBeyondTheDivergence(t *testing.T) {
	nightly(t)
	east, west := start(t, 1), start(t, 1)
	east.CreateTopic(t, "orders", 1)
	east.write("orders", 10, "shared")
	promoteCopy(east, west)
	east.write("orders", 5, "lost")
	west.write("orders", 8, "new")
	deleted, err := east.adm.DeleteRecords(t.Context(), kadm.OffsetsList{{Topic: "orders", At: 15}}.Offsets())
	target.Must(t, errors.Join(err, deleted.Error()))
	east.Brokers[0].Stop(t)
	east.Brokers[0].Start(t)
	east.commit("billing", 15)

	wantText(t, east.run(0, failbackArgs(west, "--yes")...), "copied whole", "from offset 15 to 10")
	if n := wantSame(t, west, east, "orders"); n != 18 {
		t.Errorf("the topic has %d records, want 18", n)
	}
}

func TestFailback_CopiesRecordsThatWereDeletedHere(t *testing.T) {
	nightly(t)
	east, west := start(t, 1), start(t, 1)
	east.CreateTopic(t, "orders", 1)
	east.write("orders", 10, "deleted")
	east.write("orders", 10, "kept")
	promoteCopy(east, west)
	deleted, err := east.adm.DeleteRecords(t.Context(), kadm.OffsetsList{{Topic: "orders", At: 10}}.Offsets())
	target.Must(t, errors.Join(err, deleted.Error()))

	wantText(t, east.run(0, failbackArgs(west, "--yes")...), "copied whole")
	if n := wantSame(t, west, east, "orders"); n != 20 {
		t.Errorf("the topic has %d records, want 20", n)
	}
}

func TestFailback_WithAnExistingMirrorListsWhatStays(t *testing.T) {
	nightly(t)
	east, west := start(t, 1), start(t, 1)
	east.CreateTopic(t, "orders", 1)
	promoteCopy(east, west)
	east.run(0, "user", "set", "revoked", "--password-file", writeFile(t, "secret"))
	east.mirror(10, "back", west, ".*", "--copy", "users")
	wantText(t, east.run(0, failbackArgs(west, "--copy", "users", "--dry-run")...), `does not delete user "revoked"`)
}

func TestCopy_FromKafka(t *testing.T) {
	nightly(t)
	properties := []string{authorizer, "super.users=User:ANONYMOUS"}
	kafka, copied := wrap(t, target.Kafka(t, 1, append(properties, smallCluster...)...)), start(t, 1, properties...)
	do := func(c *cluster, line string) string { return c.run(0, strings.Fields(line)...) }
	for _, line := range []string{
		"acl add --user alice --operation read --topic orders", "acl add --user bob --operation alter --cluster",
		"quota set --user alice producer_byte_rate=1MB request_percentage=12.5",
		"quota set --default-user controller_mutation_rate=7", "quota set --default-ip connection_creation_rate=500",
		"quota set --user alice --client-id app consumer_byte_rate=2MB",
	} {
		do(kafka, line)
	}
	create := kmsg.NewPtrCreateACLsRequest()
	for resource, operation := range map[kmsg.ACLResourceType]kmsg.ACLOperation{
		kmsg.ACLResourceTypeUser:            kmsg.ACLOperationCreateTokens,
		kmsg.ACLResourceTypeDelegationToken: kmsg.ACLOperationDescribe,
		kmsg.ACLResourceTypeTransactionalId: 15, // TWO_PHASE_COMMIT (KIP-939)
		kmsg.ACLResourceTypeGroup:           kmsg.ACLOperationAll,
	} {
		create.Creations = append(create.Creations, kmsg.CreateACLsRequestCreation{
			ResourceType: resource, ResourceName: "x", ResourcePatternType: kmsg.ACLResourcePatternTypePrefixed,
			Principal: "Group:ops", Host: "10.0.0.1", Operation: operation, PermissionType: kmsg.ACLPermissionTypeDeny,
		})
	}
	created, err := create.RequestWith(t.Context(), kafka.Client(t))
	target.Must(t, err)
	for _, r := range created.Results {
		target.Must(t, kerr.ErrorForCode(r.ErrorCode))
	}
	altered, err := kafka.adm.AlterUserSCRAMs(t.Context(), nil,
		[]kadm.UpsertSCRAM{{User: "alice", Mechanism: kadm.ScramSha256, Iterations: 4096, Password: sourcePassword}})
	target.Must(t, errors.Join(err, altered.Error()))

	awaitSame := func(summary string) {
		t.Helper()
		copied.await("m", func(s *mirrors.Status) bool { return s.Healthy() && s.Copied == summary })
		list := func(c *cluster) string { // Each cluster has its own order.
			return strings.Join(slices.Sorted(strings.Lines(do(c, "acl list")+do(c, "quota list"))), "")
		}
		target.Eventually(t, timeout, func() error {
			got, want := list(copied), list(kafka)
			return target.Expect(got == want, "the ACLs and quotas are\n%s\nwant\n%s", got, want)
		})
	}
	copied.mirror(0, "m", kafka, ".*", "--copy", "acls,quotas")
	awaitSame("6 ACLs, 4 quotas")
	do(kafka, "acl delete --user alice --operation read --topic orders")
	do(kafka, "quota delete --default-user controller_mutation_rate")
	awaitSame("5 ACLs, 3 quotas")
	wantText(t, copied.run(10, "mirror", "alter", "m", "--copy", "users,acls,quotas"),
		"only a Highwater source discloses credentials, so remove users from --copy")
}

func TestPromote_DryRun(t *testing.T) {
	t.Parallel()
	east, west := start(t, 1), start(t, 1)
	east.CreateTopic(t, "orders", 1)
	east.write("orders", 10, "shared")
	west.mirror(0, "m", east, "orders")
	west.await("m", func(s *mirrors.Status) bool {
		return len(s.Partitions) == 1 && s.Records != nil && *s.Records == 0
	})
	wantText(t, west.run(0, "mirror", "promote", "m", "--dry-run"),
		"would promote 1 partition(s), and wait for the 0 offset(s)", "nothing was changed")
	wantText(t, west.run(2, "mirror", "promote", "m", "--dry-run", "--force", "--topic", "x"), "does not write topic")
	east.write("orders", 5, "later")
	wantSame(t, east, west, "orders") // it is still a mirror

	east.deleteTopic("orders")
	east.CreateTopic(t, "orders", 1)
	west.awaitPartition("m", "orders", "stopped", "")
	wantText(t, west.run(1, "mirror", "promote", "m", "--dry-run"), "would not be promoted without --force")
	wantText(t, west.run(0, "mirror", "promote", "m", "--dry-run", "--force"), "would promote 1 partition(s), and lose")
	west.await("m", func(s *mirrors.Status) bool { return s.State == "running" })
}

// A leader returns no remote records until it has loaded them. The mirror and the search for the divergence must both
// wait for that.
func TestFailback_ReadsRemoteRecords(t *testing.T) {
	t.Parallel()
	east := start(t, 1)
	west := start(t, 1, "remote.storage.url=file://"+t.TempDir(), "remote.log.manager.task.interval.ms=200")
	east.CreateTopic(t, "orders", 1, "segment.bytes=65536")
	east.write("orders", 1000, strings.Repeat("s", 100))
	promoteCopy(east, west)
	east.write("orders", 5, "lost")
	west.run(0, "topic", "alter", "orders",
		"--config", "remote.storage.enable=true", "--config", "local.retention.bytes=1")
	west.write("orders", 4000, strings.Repeat("n", 100))
	west.awaitRemote("orders")

	wantText(t, east.run(0, failbackArgs(west, "--yes")...), "discards 5 record(s)")
	if n := wantSame(t, west, east, "orders"); n != 5000 {
		t.Errorf("the topic has %d records, want 5000", n)
	}
}

func TestFailback_WideTopic(t *testing.T) {
	nightly(t)
	east, west := start(t, 1), start(t, 1)
	east.CreateTopic(t, "orders", 1)
	east.CreateTopic(t, "wide", 3500)
	east.write("wide", 100, "shared")
	west.mirror(0, "m", east, ".*")
	awaitOffsets(t, east, west, "wide")
	west.run(0, "mirror", "promote", "m", "--force")
	east.write("wide", 10, "lost")
	west.write("wide", 20, "new")
	east.run(0, failbackArgs(west, "--dry-run")...)
	east.run(0, failbackArgs(west, "--yes")...)
	if n := wantSame(t, west, east, "wide"); n != 120 {
		t.Errorf("the copy has %d records, want 120", n)
	}
}

func TestCreate_OneOfConcurrentRequestsWins(t *testing.T) {
	c := start(t, 3)
	clients := []mirrors.Client{{Kafka: c.Client(t), Timeout: timeout}, {Kafka: c.Client(t), Timeout: timeout}}
	for pair := range 40 {
		name, errs := fmt.Sprint("m", pair), make([]error, len(clients))
		var all sync.WaitGroup
		for i, client := range clients {
			op := &event.CreateMirror{Mirror: name, State: "paused", Configs: []event.ConfigEntry{
				{Key: "bootstrap.servers", Value: "source:9092"}, {Key: "topics", Value: fmt.Sprint(i)},
			}}
			all.Go(func() { errs[i] = client.Create(t.Context(), op) })
		}
		all.Wait()
		winner := slices.Index(errs, nil)
		if winner < 0 || !errors.Is(errs[1-winner], kerr.DuplicateResource) {
			t.Fatalf("%s: got %v, want one success and one duplicate", name, errs)
		}
		c.await(name, func(s *mirrors.Status) bool { return s.Topics == fmt.Sprint(winner) })
	}
}

// lossyConn breaks instead of delivering the first response to CreateMirror.
type lossyConn struct {
	net.Conn
	creations *atomic.Int32
}

func (c lossyConn) Write(p []byte) (int, error) {
	n, err := c.Conn.Write(p)
	if bytes.Contains(p, []byte("CreateMirror")) && c.creations.Add(1) == 1 {
		c.Read(make([]byte, 1))
		c.Close()
	}
	return n, err
}

func TestCreate_LostResponseIsNoRefusal(t *testing.T) {
	c, creations := start(t, 1), new(atomic.Int32)
	client := c.Client(t, kgo.Dialer(func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := new(net.Dialer).DialContext(ctx, network, address)
		return lossyConn{conn, creations}, err
	}))
	op := &event.CreateMirror{Mirror: "m", State: "restoring"}
	err := mirrors.Client{Kafka: client, Timeout: timeout}.Create(t.Context(), op)
	if !errors.Is(err, kerr.RequestTimedOut) {
		t.Errorf("got %v after %d attempts, want an unknown outcome", err, creations.Load())
	}
}
