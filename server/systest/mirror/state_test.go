package mirror

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/clusterstate"
	"github.com/highwater-log/highwater/server/systest/harness/target"
)

// stateProbe creates some state of one kind, and looks for it after a recovery.
type stateProbe struct {
	create func(s *site)
	check  func(s *site)
	item   string // what the note about leaving it out must name
}

// commandProbe returns a probe that runs one command, and wants texts in the output of another.
func commandProbe(create, show string, texts ...string) stateProbe {
	return stateProbe{
		create: func(s *site) { s.do(create) },
		check:  func(s *site) { wantText(s.t, s.do(show), texts...) },
	}
}

// configProbe returns a probe for one config of a resource.
func configProbe(kind kmsg.ConfigResourceType, name, key, value, item string) stateProbe {
	return stateProbe{
		create: func(s *site) { s.setConfig(kind, name, key, value) },
		check:  func(s *site) { s.wantConfig(kind, name, key, value) },
		item:   item,
	}
}

func (c *cluster) setConfig(kind kmsg.ConfigResourceType, name, key, value string) {
	c.t.Helper()
	req := &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kind, ResourceName: name,
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: key, Value: &value}},
	}}}
	resp, err := req.RequestWith(c.t.Context(), c.Client(c.t))
	target.Must(c.t, err)
	target.Must(c.t, kerr.ErrorForCode(resp.Resources[0].ErrorCode))
}

func (c *cluster) wantConfig(kind kmsg.ConfigResourceType, name, key, value string) {
	c.t.Helper()
	req := &kmsg.DescribeConfigsRequest{Resources: []kmsg.DescribeConfigsRequestResource{
		{ResourceType: kind, ResourceName: name, ConfigNames: []string{key}},
	}}
	resp, err := req.RequestWith(c.t.Context(), c.Client(c.t))
	target.Must(c.t, err)
	if got := resp.Resources[0].Configs; len(got) != 1 || *got[0].Value != value {
		c.t.Errorf("%s %q lacks %s=%s", kind, name, key, value)
	}
}

// startShareGroup makes a share group start at an offset of the topic orders.
func (c *cluster) startShareGroup(group string, offset int64) {
	req := &kmsg.AlterShareGroupOffsetsRequest{GroupID: group, Topics: []kmsg.AlterShareGroupOffsetsRequestTopic{
		{Topic: "orders", Partitions: []kmsg.AlterShareGroupOffsetsRequestTopicPartition{{StartOffset: offset}}},
	}}
	cl := c.Client(c.t)
	target.Eventually(c.t, timeout, func() error {
		resp, err := req.RequestWith(c.t.Context(), cl)
		if err != nil {
			return err
		}
		return kerr.ErrorForCode(resp.ErrorCode)
	})
}

// leaveBacklog lets the share group workers finish the 10 records of the topic orders, and then writes 90 more. The
// group keeps share.auto.offset.reset=latest, so it skips those if it loses its start offset.
func (c *cluster) leaveBacklog() {
	c.startShareGroup("workers", 0)
	_, member := c.share(10)
	member.Close()
	c.write("orders", 90, "b")
}

func (c *cluster) wantBacklog() {
	c.t.Helper()
	got, member := c.share(90)
	member.Close()
	if got != strings.Repeat("b", 90) {
		c.t.Errorf("the share group receives %q, want its backlog of 90 records", got)
	}
}

// releaseOne receives the next record of the share group retries, releases it, and returns its delivery count.
func (c *cluster) releaseOne() int32 {
	member := c.Client(c.t, kgo.ShareGroup("retries"), kgo.ConsumeTopics("orders"))
	defer member.Close()
	ctx := target.Deadline(c.t, timeout)
	for {
		for r := range member.PollFetches(ctx).RecordsAll() {
			r.Ack(kgo.AckRelease)
			return r.DeliveryCount()
		}
		target.Must(c.t, ctx.Err())
	}
}

// keepRequesting asks for the metadata of topics as a subscribed Java consumer does, but far more often. It returns
// once the broker has created them.
func (c *cluster) keepRequesting(topics ...string) (stop func()) {
	cl := c.Client(c.t)
	request := func() error {
		req := &kmsg.MetadataRequest{AllowAutoTopicCreation: true}
		for _, topic := range topics {
			req.Topics = append(req.Topics, kmsg.MetadataRequestTopic{Topic: &topic})
		}
		_, err := req.RequestWith(c.t.Context(), cl.SeedBrokers()[0])
		time.Sleep(5 * time.Millisecond)
		return err
	}
	stop = background(c.t, request)
	target.Until(c.t, timeout, "the topic is created", func() bool {
		return strings.Contains(c.run(0, "topic", "list"), topics[0])
	})
	return stop
}

// stateProbes returns the probes for a cluster that has the topic orders with two partitions.
func stateProbes() map[clusterstate.Name]stateProbe {
	const topic, broker = kmsg.ConfigResourceTypeTopic, kmsg.ConfigResourceTypeBroker
	var placement string
	describePlacement := func(s *site) string {
		d := target.Value(s.Admin(s.t).ListTopics(s.t.Context(), "orders"))["orders"]
		return fmt.Sprint(d.ID, d.Partitions[0].Replicas, d.Partitions[1].Replicas)
	}
	return map[clusterstate.Name]stateProbe{
		clusterstate.Records: {
			create: func(s *site) { s.write("orders", 10, "a") },
			check: func(s *site) {
				n := len(s.read("orders"))
				target.Must(s.t, target.Expect(n == 100, "the topic has %d records, want 100", n))
			},
		},
		clusterstate.TopicConfigs: {
			create: func(s *site) {
				s.do("cluster config set message.max.bytes=8000000 log.message.timestamp.type=LogAppendTime")
				s.setConfig(broker, s.brokerID(), "log.cleaner.max.compaction.lag.ms", "86400000")
			},
			check: func(s *site) {
				s.wantConfig(topic, "orders", "max.message.bytes", "8000000")
				s.wantConfig(topic, "orders", "message.timestamp.type", "LogAppendTime")
				s.wantConfig(topic, "orders", "max.compaction.lag.ms", "86400000")
			},
		},
		clusterstate.TopicPolicies: configProbe(topic, "orders", "unclean.leader.election.enable", "true", ""),
		clusterstate.Placement: {
			create: func(s *site) { placement = describePlacement(s) },
			check:  func(s *site) { wantText(s.t, describePlacement(s), placement) },
		},
		clusterstate.DeletedTopics: {item: "scratch", create: func(s *site) {
			s.CreateTopic(s.t, "scratch", 1)
			s.deleteTopic("scratch")
		}},
		clusterstate.Schemas: {
			create: func(s *site) { s.register("orders-value", "Order") },
			check: func(s *site) {
				target.Eventually(s.t, timeout, func() error {
					_, err := s.registry.SchemaByVersion(s.t.Context(), "orders-value", 1)
					return err
				})
			},
		},
		clusterstate.GroupOffsets: {
			create: func(s *site) { s.commit("billing", 7) },
			check: func(s *site) {
				offsets, err := s.Admin(s.t).FetchOffsets(s.t.Context(), "billing")
				o, _ := offsets.Lookup("orders", 0)
				target.Must(s.t, errors.Join(err, target.Expect(o.At == 7, "the group has %+v, want offset 7", o)))
			},
		},
		clusterstate.ShareOffsets: {create: (*site).leaveBacklog, check: (*site).wantBacklog},
		clusterstate.ShareDeliveries: {
			create: func(s *site) {
				s.startShareGroup("retries", 99)
				s.releaseOne()
			},
			check: func(s *site) { target.Must(s.t, target.Expect(s.releaseOne() > 1, "the delivery count is lost")) },
		},
		clusterstate.GroupConfigs: configProbe(
			kmsg.ConfigResourceTypeGroupConfig, "unstarted", "streams.num.standby.replicas", "1", ""),
		clusterstate.Users: {
			create: func(s *site) { s.setPassword("alice", "alice-secret") },
			check:  func(s *site) { s.awaitLogin("alice", "alice-secret", true) },
		},
		clusterstate.ACLs: commandProbe(
			"acl add --user alice --operation read --topic orders", "acl list", "alice"),
		clusterstate.Quotas: commandProbe(
			"quota set --user alice producer_byte_rate=1MB", "quota list", "alice"),
		clusterstate.ClusterDefaults: configProbe(broker, "", "max.connections", "4321", "max.connections"),
		clusterstate.ClientMetrics:   configProbe(kmsg.ConfigResourceTypeClientMetrics, "apps", "metrics", "*", "apps"),
		clusterstate.BrokerConfigs: {item: "num.io.threads=3", create: func(s *site) {
			s.setConfig(broker, s.brokerID(), "num.io.threads", "3")
		}},
		clusterstate.Mirrors: {item: "looped", create: func(s *site) {
			s.mirror(10, "looped", s.cluster, "none", "--source-config", s.login)
		}},
	}
}

func (c *cluster) brokerID() string {
	return fmt.Sprint(target.Value(c.adm.ListBrokers(c.t.Context()))[0].NodeID)
}

// checkAnswers checks the declared answers of a method in s, and in what its commands have printed.
func checkAnswers(s *site, probes map[clusterstate.Name]stateProbe, m clusterstate.Method, printed string) {
	for _, k := range clusterstate.Kinds() {
		s.t.Logf("%s: %s", m, k.Name)
		switch probe, treatment := probes[k.Name], k.Answers[m].Treatment; {
		case treatment == clusterstate.Reported:
			_, note, _ := strings.Cut(printed, fmt.Sprintf("the %s leaves out %s", reporter(m), k.Name))
			note, _, _ = strings.Cut(note, "\n")
			wantText(s.t, note, probe.item)
		case m == clusterstate.Backup: // Its restore shows what it has.
		case treatment != clusterstate.Omitted && probe.check != nil:
			probe.check(s)
		}
	}
}

// reporter returns the method in whose name the notes of m appear.
func reporter(m clusterstate.Method) clusterstate.Method {
	if m == clusterstate.Failback {
		return clusterstate.Mirror
	}
	return m
}

func TestState_HasAProbeForEachAnswer(t *testing.T) {
	probes := stateProbes()
	for _, k := range clusterstate.Kinds() {
		for _, a := range k.Answers {
			carried := a.Treatment == clusterstate.Carried || a.Treatment == clusterstate.OnRequest
			if p := probes[k.Name]; carried && p.check == nil || a.Treatment == clusterstate.Reported && p.item == "" {
				t.Errorf("no probe checks the answer %+v for %s", a, k.Name)
			}
		}
	}
}

// Every recovery also finds an empty topic that a waiting client keeps creating.
func TestState_IsCarriedAsDeclared(t *testing.T) {
	nightly(t)
	// The source is a promoted standby, and gets all its state after the promotion.
	former, source, probes := startSite(t, 1, "former-secret"), startSite(t, 1, "source-secret"), stateProbes()
	former.CreateTopic(t, "orders", 2)
	source.mirror(0, "first", former.cluster, ".*", "--source-config", former.login)
	source.do("mirror promote first --quiet-period 1s")
	source.CreateTopic(t, "later", 2)
	for _, k := range clusterstate.Kinds() {
		if probe, found := probes[k.Name]; found {
			probe.create(source)
		}
	}
	recoverInto := func(s *site, m clusterstate.Method, topic string, run func() string) {
		stop := s.keepRequesting(topic, "unrelated")
		printed := run()
		stop()
		if trash := s.do("topic list --deleted"); strings.Contains(trash, topic) {
			t.Errorf("%s: the replaced topic has not been purged:\n%s", m, trash)
		}
		checkAnswers(s, probes, m, printed)
	}
	promote := func(s *site) string { return s.do("mirror promote m --quiet-period 1s") }

	store := "file://" + t.TempDir()
	checkAnswers(source, probes, clusterstate.Backup, source.do("backup create --to "+store))
	restored := startSite(t, 1, "restored-secret")
	recoverInto(restored, clusterstate.Restore, "orders", func() string {
		return restored.do("backup restore --from " + store)
	})
	standby := startSite(t, 1, "standby-secret")
	recoverInto(standby, clusterstate.Mirror, "orders", func() string {
		standby.mirror(0, "m", source.cluster, ".*", "--source-config", source.login, "--copy", "users,acls,quotas")
		return promote(standby)
	})
	recoverInto(former, clusterstate.Failback, "later", func() string {
		former.failBack(0, "m", source, "--yes", "--quiet-period", "1s")
		return promote(former)
	})

	beforeBacklog := time.Now().Format(time.RFC3339Nano)
	source.deleteTopic("orders")
	recoverInto(source, clusterstate.Undelete, "orders", func() string { return source.do("topic undelete orders") })

	source.do("backup create --to " + store)
	earlier := startSite(t, 1, "earlier-secret")
	earlier.do("backup restore --from " + store + " --until " + beforeBacklog)
	earlier.wantBacklog()
}

func TestRestore_KeepsWaitingMembersFromSkipping(t *testing.T) {
	nightly(t)
	source, restored, store := start(t, 1), start(t, 1, "auto.create.topics.enable=false"), "file://"+t.TempDir()
	source.CreateTopic(t, "orders", 1)
	source.write("orders", 10, "a")
	source.leaveBacklog()
	source.commit("billing", 10)
	source.CreateTopic(t, "slow", 1)
	source.write("slow", 800, strings.Repeat("x", 1000))
	source.run(0, "backup", "create", "--to", store)

	first := make(chan int64, 2)
	ctx, cancel := context.WithTimeout(t.Context(), timeout)
	defer cancel()
	for _, group := range []kgo.Opt{kgo.ConsumerGroup("billing"), kgo.ShareGroup("workers")} {
		member := restored.Client(t, group, kgo.ConsumeTopics("orders"), kgo.MetadataMaxAge(200*time.Millisecond))
		go func() {
			for ctx.Err() == nil {
				for r := range member.PollFetches(ctx).RecordsAll() {
					first <- r.Offset
					return
				}
			}
			first <- -1
		}()
	}
	restored.run(0, "backup", "restore", "--from", store, "--rate", "100KiB")
	if a, b := <-first, <-first; a != 10 || b != 10 {
		t.Errorf("the members start at the offsets %d and %d, want 10", a, b)
	}
}

func TestRecovery_KeepsAnAutoCreatedTopicWithRecords(t *testing.T) {
	nightly(t)
	c, source, store := start(t, 1), start(t, 1), "file://"+t.TempDir()
	source.CreateTopic(t, "orders", 1)
	c.CreateTopic(t, "orders", 3)
	c.run(0, "backup", "create", "--to", store)
	c.deleteTopic("orders")
	c.keepRequesting("orders")()
	c.write("orders", 1, "new")
	for _, printed := range []string{
		c.run(1, "topic", "undelete", "orders"), c.run(1, "backup", "restore", "--from", store),
		c.run(10, failbackArgs(source, "--yes")...), c.mirror(10, "m", source, "orders"),
	} {
		wantText(t, printed, "created automatically", "auto.create.topics.enable=false")
	}
	if n := len(c.read("orders")); n != 1 {
		t.Errorf("the topic has %d records, want 1", n)
	}
}

func TestKafka_ShareGroupKeepsItsBacklog(t *testing.T) {
	nightly(t)
	source := wrap(t, target.Kafka(t, 1, append([]string{
		"share.coordinator.state.topic.replication.factor=1", "share.coordinator.state.topic.min.isr=1",
		"share.coordinator.state.topic.num.partitions=1",
	}, smallCluster...)...))
	const group = kmsg.ConfigResourceTypeGroupConfig
	source.setConfig(kmsg.ConfigResourceTypeBroker, "", "message.max.bytes", "8000000")
	source.setConfig(group, "workers", "share.isolation.level", "read_committed")
	source.setConfig(group, "unstarted", "share.auto.offset.reset", "earliest")
	source.CreateTopic(t, "orders", 1)
	source.write("orders", 10, "a")
	source.leaveBacklog()

	copied := start(t, 3)
	copied.mirror(0, "m", source, "orders")
	printed := copied.run(0, "mirror", "promote", "m", "--quiet-period", "1s")
	wantText(t, printed, string(clusterstate.ClusterDefaults), "message.max.bytes")
	copied.wantConfig(kmsg.ConfigResourceTypeTopic, "orders", "max.message.bytes", "8000000")
	copied.wantConfig(group, "workers", "share.isolation.level", "read_committed")
	copied.wantConfig(group, "unstarted", "share.auto.offset.reset", "earliest")
	// Kafka's stored start offset can trail the acknowledgements.
	if got, _ := copied.share(90); !strings.HasSuffix(got, strings.Repeat("b", 90)) {
		t.Errorf("the share group receives %q, want its backlog of 90 records", got)
	}
}
