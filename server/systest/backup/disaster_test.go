package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kversion"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/highwater-log/highwater/core/coretest/testsize"
	"github.com/highwater-log/highwater/server/backup"
	"github.com/highwater-log/highwater/server/retry"
	"github.com/highwater-log/highwater/server/systest/harness/process"
	"github.com/highwater-log/highwater/server/systest/harness/s3"
	"github.com/highwater-log/highwater/server/systest/harness/target"
)

const authorizer = "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer"

func login(user, password string) kgo.Opt {
	return kgo.SASL(scram.Auth{User: user, Pass: password}.AsSha512Mechanism())
}

func loginFile(t *testing.T, user, password string) string {
	return writeFile(t, "client", "security.protocol=SASL_PLAINTEXT", "sasl.username="+user, "sasl.password="+password)
}

// startSecure starts a cluster with SCRAM and ACLs, whose only user is the super user admin.
func startSecure(t *testing.T, nodes int, password string) *cluster {
	t.Helper()
	c := start(t, nodes, "listeners=SASL_PLAINTEXT://{address}", authorizer, "super.users=User:admin",
		"sasl.bootstrap.password.file="+writeFile(t, "password", password),
		"listener.security.protocol.map=SASL_PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT")
	c.ClientOptions = []kgo.Opt{login("admin", password)}
	c.admin = c.Admin(t)
	c.flags = append(c.flags, "--command-config", loginFile(t, "admin", password))
	return c
}

// asApp returns the options of a client of the user app.
func asApp(c *cluster) []kgo.Opt {
	return []kgo.Opt{
		kgo.SeedBrokers(c.Addresses()...), login("app", "old secret"), kgo.MetadataMinAge(100 * time.Millisecond),
		kgo.RetryBackoffFn(retry.Every(50 * time.Millisecond).Pause),
	}
}

// stage is an exactly-once processor that copies one topic to another.
type stage struct {
	from, to string
	options  []kgo.Opt
	commits  atomic.Int64
}

// newPipeline returns two stages in a row. The second uses the older transaction protocol, in which consecutive
// transactions have the same producer epoch.
func newPipeline() []*stage {
	return []*stage{
		{from: "app-input", to: "app-middle"},
		{from: "app-middle", to: "app-output", options: []kgo.Opt{kgo.MaxVersions(kversion.V3_7_0())}},
	}
}

// start runs the stage as the user app, and starts it again after each error.
func (s *stage) start(c *cluster, b *background) {
	options := slices.Concat(asApp(c), s.options, []kgo.Opt{
		kgo.TransactionalID(s.to), kgo.ConsumerGroup(s.to), kgo.InstanceID(s.to), kgo.ConsumeTopics(s.from),
		kgo.DefaultProduceTopic(s.to), kgo.FetchIsolationLevel(kgo.ReadCommitted()),
		kgo.FetchMaxWait(200 * time.Millisecond),
	})
	b.running.Go(func() {
		for retry.Sleep(b.ctx, 50*time.Millisecond) == nil {
			session := target.Value(kgo.NewGroupTransactSession(options...))
			closeOnce := sync.OnceFunc(session.Close)
			detach := context.AfterFunc(b.ctx, closeOnce) // fails the records in flight
			for s.process(b.ctx, session) == nil {
				s.commits.Add(1)
			}
			detach()
			closeOnce()
		}
	})
}

func (s *stage) process(ctx context.Context, session *kgo.GroupTransactSession) error {
	fetches := session.PollRecords(ctx, 200)
	if err := cmp.Or(ctx.Err(), session.Begin()); err != nil {
		return err
	}
	produced := kgo.AbortingFirstErrPromise(session.Client())
	fetches.EachRecord(func(r *kgo.Record) {
		session.Produce(ctx, &kgo.Record{Key: r.Value, Value: r.Value}, produced.Promise())
	})
	_, err := session.End(ctx, produced.Err() == nil)
	return err
}

// feed writes distinct numbers to the pipeline's input, and counts those that are acknowledged.
func feed(c *cluster, b *background, acknowledged *atomic.Int64) {
	cl := target.Value(kgo.NewClient(asApp(c)...))
	b.running.Go(func() {
		for n := 0; retry.Sleep(b.ctx, 5*time.Millisecond) == nil; n++ {
			number := []byte(strconv.Itoa(n))
			record := &kgo.Record{Topic: "app-input", Key: number, Value: number}
			cl.TryProduce(b.ctx, record, func(_ *kgo.Record, err error) {
				if err == nil {
					acknowledged.Add(1)
				}
			})
		}
		cl.Close()
	})
}

// A cluster is backed up during a transactional pipeline and broker kills, and is then destroyed. The pipeline resumes
// on one broker and on five, with its old password and ACLs, and its output is exactly once.
func TestDisasterRecovery(t *testing.T) {
	t.Parallel()
	size := cmp.Or(*mebibytes, testsize.Pick(8, 8, 5<<10)) << 20
	server := s3.New(t, s3.MinIO)
	location := "s3://" + s3.Bucket + "/prod --endpoint " + server.Endpoint()
	source := startSecure(t, 3, "first admin")
	source.run(0, "user set app --password-file "+writeFile(t, "password", "old secret"))
	source.run(0, "acl add --user app --operation all --prefixed --topic app- --group app- --transactional-id app-")
	source.run(0, "quota set --user app producer_byte_rate=100MB")
	for _, topic := range []string{"app-input", "app-middle", "app-output"} {
		source.CreateTopic(t, topic, 3)
	}
	source.CreateTopic(t, "history", 6)
	source.fill("history", 6, size)
	history := source.digest("history")

	clients, pipeline := newBackground(t), newPipeline()
	var acknowledged atomic.Int64
	feed(source, clients, &acknowledged)
	for _, s := range pipeline {
		s.start(source, clients)
	}
	awaitCommits := func() {
		before := pipeline[1].commits.Load()
		target.Until(t, timeout, "the pipeline to commit", func() bool { return pipeline[1].commits.Load() > before+5 })
	}
	awaitCommits()
	before := acknowledged.Load()
	backUpDuringKills(source, location, size)
	awaitCommits()
	second := decode[backup.Created](t, source.line("backup create --to "+location))
	if second.NewBytes > int64(size)/2 {
		t.Errorf("the second backup has copied %d of %d bytes", second.NewBytes, second.Bytes)
	}
	clients.stop()
	source.destroy()
	run(t, 0, "backup verify --from "+location)

	// One cluster gets the backup that was made during the kills, and the other the incremental one.
	for nodes, id := range map[int]string{1: second.Previous, 5: second.ID} {
		c := startSecure(t, nodes, "second admin")
		began := time.Now()
		c.run(0, "backup restore --backup "+id+" --from "+location, "1 user(s) already exist", "1 user(s), 3 ACL(s)")
		t.Logf("restored %d MiB onto %d broker(s) in %s", size>>20, nodes, time.Since(began).Round(time.Millisecond))
		c.wantDigest("history", history)
		c.run(0, "quota list", "producer_byte_rate")
		checkAccess(c)
		resumePipeline(c, before)
		c.destroy()
	}
}

// backUpDuringKills makes one backup. It kills brokers in turn, at least one before the backup can have ended.
func backUpDuringKills(c *cluster, location string, size int) {
	t := c.t
	seconds := max(2, size/(200<<20))
	line := c.line(fmt.Sprintf("backup create --timeout 5s --retry-for %s --rate %d --to %s",
		timeout, size/seconds, location))
	cmd := process.Command(target.Deadline(t, timeout), highwater, strings.Fields(line)...)
	var output strings.Builder
	cmd.Stdout, cmd.Stderr = &output, &output
	began := time.Now()
	target.Must(t, cmd.Start())
	done := make(chan error, 1)
	go func() { done <- cmd.Wait() }()
	kills := 0
	for ; kills < testsize.Pick(1, 1, 3) || kills < 3 && len(done) == 0; kills++ {
		time.Sleep(time.Duration(seconds) * time.Second / 4)
		c.Nodes[kills].Kill(t)
		c.Nodes[kills].Start(t)
	}
	if err := <-done; err != nil {
		t.Fatalf("%v\n%s", err, &output)
	}
	t.Logf("backed up in %s, with %d kill(s):\n%s", time.Since(began).Round(time.Millisecond), kills, &output)
}

// checkAccess checks that the user app has its old password, and only its old permissions.
func checkAccess(c *cluster) {
	t := c.t
	run(t, 1, "topic list -b "+c.Bootstrap()+" --command-config "+loginFile(t, "app", "wrong"), "SASL")
	cl := target.Value(kgo.NewClient(asApp(c)...))
	defer cl.Close()
	err := cl.ProduceSync(target.Deadline(t, timeout), &kgo.Record{Topic: "history"}).FirstErr()
	if !errors.Is(err, kerr.TopicAuthorizationFailed) {
		t.Fatalf("a write without an ACL returns %v", err)
	}
}

// resumePipeline runs the pipeline until it has processed the restored input, which must have at least atLeast records.
func resumePipeline(c *cluster, atLeast int64) {
	t := c.t
	counts := func(topic string) map[string]int {
		n := map[string]int{}
		c.read(topic, func(r *kgo.Record) { n[string(r.Value)]++ })
		return n
	}
	input, middle, output := counts("app-input"), counts("app-middle"), counts("app-output")
	t.Logf("the cut has %d records of input, %d in the middle and %d of output", len(input), len(middle), len(output))
	if int64(len(input)) < atLeast || len(output) == 0 {
		t.Fatalf("%d records of input were acknowledged before the backup", atLeast)
	}

	// New input follows the restored records.
	cl := c.Client(t, kgo.RecordPartitioner(kgo.ManualPartitioner()))
	for partition := range int32(3) {
		value := fmt.Sprint("last-", partition)
		last := &kgo.Record{Topic: "app-input", Partition: partition, Value: []byte(value)}
		target.Must(t, cl.ProduceSync(target.Deadline(t, timeout), last).FirstErr())
		input[value] = 1
	}
	clients := newBackground(t)
	for _, s := range newPipeline() {
		s.start(c, clients)
	}
	target.Eventually(t, timeout, func() error {
		return cmp.Or(c.hasConsumed("app-middle", "app-input"), c.hasConsumed("app-output", "app-middle"))
	})
	for _, topic := range []string{"app-middle", "app-output"} {
		if got := counts(topic); !maps.Equal(got, input) {
			t.Fatalf("%s has %d distinct records for %d of input, or some twice", topic, len(got), len(input))
		}
	}
	clients.stop()
}

// hasConsumed returns an error unless a group has committed an offset after every record of a topic.
func (c *cluster) hasConsumed(group, topic string) error {
	committed, err := c.admin.FetchOffsets(target.Deadline(c.t, timeout), group)
	c.read(topic, func(r *kgo.Record) {
		if o, _ := committed.Lookup(topic, r.Partition); o.At <= r.Offset {
			err = fmt.Errorf("group %s has not consumed offset %d of %s-%d", group, r.Offset, topic, r.Partition)
		}
	})
	return err
}
