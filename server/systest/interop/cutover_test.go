package interop

import (
	"cmp"
	"crypto/rand"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/core/coretest/testsize"
	"github.com/highwater-log/highwater/server/systest/harness/process"
	"github.com/highwater-log/highwater/server/systest/harness/target"
)

// TestNightly_Cutover measures the table of clients in docs/operating/mirroring.md.
func TestNightly_Cutover(t *testing.T) {
	testsize.Require(t, testsize.Nightly, "waits for the timeouts of clients")
	for name, run := range map[string]func(*cutover){
		"planned": (*cutover).promoteTwice, "forced": (*cutover).force, "restore": (*cutover).restore,
		"undelete": (*cutover).undelete,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			run(newCutover(t, (*cutover).newSite))
		})
	}
	t.Run("kafka", func(t *testing.T) {
		t.Parallel()
		c := newCutover(t, (*cutover).newKafkaSite)
		c.checkClients("from Kafka", planned, c.moveTo(c.newStandby(), "mirror promote m"))
	})
}

// site is a cluster with a second listener, which advertises the address that moves.
type site struct {
	*target.Cluster
	public string // where that listener is bound
	admin  *kadm.Client
}

// cutover is a set of running clients, and the cluster that serves them.
type cutover struct {
	*env
	proxy   *movingAddress
	active  *site
	clients []*runningClient
	fed     int // the values from 0 up to this one have been written to the topic "in"
}

func newCutover(t *testing.T, newSource func(*cutover) *site) *cutover {
	c := &cutover{env: &env{T: t}, proxy: newMovingAddress(t)}
	c.active = newSource(c)
	c.active.CreateTopic(t, "in", 1)
	c.active.CreateTopic(t, "out", 1)
	c.feed(20)
	c.restart(c.active)
	c.proxy.moveTo(c.active.public)
	c.clients = startRunningClients(c.env, c.proxy.address)
	c.work()
	return c
}

var siteSettings = []string{
	"auto.create.topics.enable=false", "offsets.topic.num.partitions=1", "transaction.state.log.num.partitions=1",
	"group.initial.rebalance.delay.ms=0",
}

func (c *cutover) newSite() *site {
	s := &site{public: process.FreeAddress(c)}
	s.Cluster = target.Highwater(c, highwater, 1, append([]string{
		"listeners=DIRECT://{address},PUBLIC://" + s.public, "advertised.listeners=PUBLIC://" + c.proxy.address,
		"listener.security.protocol.map=DIRECT:PLAINTEXT,PUBLIC:PLAINTEXT",
	}, siteSettings...)...)
	s.admin = s.Admin(c)
	return s
}

func (c *cutover) newKafkaSite() *site {
	s := &site{public: process.FreeAddress(c)}
	s.Cluster = target.Kafka(c, 1, append([]string{
		"listeners=PLAINTEXT://{address},CONTROLLER://{controller},PUBLIC://" + s.public,
		"advertised.listeners=PLAINTEXT://{address},PUBLIC://" + c.proxy.address,
		"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,PUBLIC:PLAINTEXT",
	}, siteSettings...)...)
	s.admin = s.Admin(c)
	return s
}

// restart raises the leader epochs of a cluster.
func (c *cutover) restart(s *site) {
	s.Nodes[0].Kill(c)
	s.Nodes[0].Start(c)
}

// feed writes n records for the consumers, and returns their values.
func (c *cutover) feed(n int) (values []string) {
	client := c.active.Client(c, kgo.DefaultProduceTopic("in"))
	defer client.Close()
	for range n {
		value := strconv.Itoa(c.fed)
		target.Must(c, client.ProduceSync(c.Context(), kgo.StringRecord(value)).FirstErr())
		values = append(values, value)
		c.fed++
	}
	return values
}

// work writes 16 records, and waits until every client has caught up.
func (c *cutover) work() {
	c.feed(16)
	c.await(c.checkAllCaughtUp)
}

func (c *cutover) checkAllCaughtUp() error {
	for _, client := range c.clients {
		if err := c.checkCaughtUp(client); err != nil {
			return err
		}
	}
	return nil
}

// checkCaughtUp returns nil if a producer has had some records acknowledged, or a consumer has read and committed the
// last one.
func (c *cutover) checkCaughtUp(client *runningClient) error {
	values, errs := client.results(c.env, client.skip)
	if client.produces() {
		return target.Expect(len(values) >= 5, "%s has written %q, with the errors %q", client, values, errs)
	}
	if !slices.Contains(values, strconv.Itoa(c.fed-1)) {
		return fmt.Errorf("%s has read %q, with the errors %q", client, values, errs)
	}
	if !client.inGroup() {
		return nil
	}
	offsets, err := c.active.admin.FetchOffsets(c.Context(), client.library+"-"+client.role)
	at := offsets["in"][0].At
	return cmp.Or(err, target.Expect(at == c.end(c.active), "%s has committed offset %d", client, at))
}

// end returns where the topic "in" ends, or a value below 1.
func (c *cutover) end(s *site) int64 {
	ends, _ := s.admin.ListEndOffsets(c.Context(), "in") // The caller retries.
	return ends["in"][0].Offset
}

// mark starts the part of the output that checkClients examines.
func (c *cutover) mark() {
	for _, client := range c.clients {
		client.skip = len(c.read(client.output))
	}
}

func (c *cutover) newStandby() *site {
	s := c.newSite()
	caughtUp := func() error { return target.Expect(c.end(s) == c.end(c.active), "the mirror is behind") }
	s.Run(c, 0, "mirror create m --topics in|out --refresh 500ms --source "+c.active.Bootstrap())
	c.await(caughtUp)
	c.restart(s)
	c.work()
	c.await(caughtUp)
	return s
}

// moveTo cuts the clients off, runs a command that makes s writable, and gives s their address. It returns the records
// that it has written meanwhile, which take the log beyond the position of every consumer.
func (c *cutover) moveTo(s *site, command string) []string {
	c.proxy.moveTo("")
	s.Run(c, 0, command)
	c.active = s
	fed := c.feed(30)
	c.mark()
	c.proxy.moveTo(s.public)
	return fed
}

func (c *cutover) promoteTwice() {
	first, second := c.active, c.newStandby()
	c.checkClients("promotion", planned, c.moveTo(second, "mirror promote m"))

	c.await(func() error {
		groups, err := first.admin.ListGroups(c.Context(), "Stable")
		return cmp.Or(err, target.Expect(len(groups) == 0, "the groups %v still have members", groups))
	})
	first.Run(c, 0, "mirror failback back --yes --topics in|out --refresh 500ms --source "+second.Bootstrap())
	c.checkClients("second promotion", planned, c.moveTo(first, "mirror promote back"))
}

func (c *cutover) force() {
	standby := c.newStandby()
	standby.Run(c, 0, "mirror pause m")
	c.work()
	c.checkClients("forced promotion", behind, c.moveTo(standby, "mirror promote m --force"))
}

func (c *cutover) restore() {
	location := "file://" + c.TempDir()
	c.active.Run(c, 0, "backup create --to "+location)
	c.work()
	c.checkClients("restore", behind, c.moveTo(c.newSite(), "backup restore --from "+location))
}

func (c *cutover) undelete() {
	c.mark()
	target.Must(c, target.Value(c.active.admin.DeleteTopics(c.Context(), "in", "out")).Error())
	target.Sleep(c.Context(), 10*time.Second)
	c.active.Run(c, 0, "topic undelete in")
	c.active.Run(c, 0, "topic undelete out")
	c.checkClients("undelete", interrupted, c.feed(30))
}

// stored returns the committed values of the topic "out".
func (c *cutover) stored() (values []string) {
	client := c.active.Client(c, kgo.DefaultProduceTopic("out"), kgo.ConsumeTopics("out"),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	defer client.Close()
	last, ctx := rand.Text(), target.Deadline(c, timeout)
	target.Must(c, client.ProduceSync(ctx, kgo.StringRecord(last)).FirstErr())
	for !slices.Contains(values, last) {
		fetches := client.PollFetches(ctx)
		target.Must(c, fetches.Err())
		fetches.EachRecord(func(r *kgo.Record) { values = append(values, string(r.Value)) })
	}
	return values
}

// recovery says what clients may notice.
type recovery int

const (
	planned     recovery = iota // Only transactional producers may see errors.
	interrupted                 // Any client may see errors.
	behind                      // The cluster also lacks some earlier records.
)

// reportsTheMove reports whether an error only says that the connection or the membership has ended, as both must.
func reportsTheMove(text string) bool {
	return strings.Contains(text, "KafkaConnectionError") || strings.Contains(text, "UNKNOWN_MEMBER_ID")
}

// checkClients prints what each client has done since the mark, and requires that it has continued and has missed
// nothing.
// fed are the records that have been written since.
func (c *cutover) checkClients(step string, kind recovery, fed []string) {
	complete := kind != behind
	_ = target.Retry(c.Context(), timeout/2, c.checkAllCaughtUp) // Each client is reported below.
	for _, client := range c.clients {
		got, errs := client.results(c.env, client.skip)
		want := fed
		if client.produces() {
			want = got
			if complete {
				want, _ = client.results(c.env, 0)
			}
			got = slices.DeleteFunc(c.stored(), func(v string) bool { return !slices.Contains(want, v) })
		}
		missed := slices.DeleteFunc(slices.Clone(want), func(v string) bool { return slices.Contains(got, v) })
		repeated := len(got) - len(want) + len(missed)
		fmt.Printf("cutover: %-16s %-29s missed %2d, repeated %2d, errors %2d %.150q\n",
			step, client, len(missed), repeated, len(errs), errs[:min(len(errs), 1)])

		if err := c.checkCaughtUp(client); err != nil {
			c.Errorf("%s: %.500v", step, err)
		}
		errs = slices.DeleteFunc(errs, reportsTheMove)
		if kind == planned && client.role != "transactional" && len(errs) > 0 {
			c.Errorf("%s: %s has seen the %s", step, client, errs[0])
		}
		// aiokafka sends no leader epochs, so a broker cannot tell that its position is from another log.
		canSkip := client.library == "aiokafka" && !client.produces() && !complete
		if len(missed) > 0 && !canSkip {
			c.Errorf("%s: %s has missed %q", step, client, missed)
		}
		// A member may read new records before it learns that it must join again, and then repeats only those.
		readsOld := slices.ContainsFunc(got, func(v string) bool { return !slices.Contains(fed, v) })
		if complete && !client.produces() && (readsOld || repeated > 0 && !client.inGroup()) {
			c.Errorf("%s: %s has gone back beyond its committed offset: it has read %q", step, client, got)
		}
	}
}
