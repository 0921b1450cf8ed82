package config

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/highwater-log/highwater/core/coretest/golden"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

// loadLines loads a file whose lines are separated by semicolons in text.
func loadLines(t *testing.T, text string, env ...string) (Config, error) {
	t.Helper()
	file := filepath.Join(t.TempDir(), "f")
	if err := os.WriteFile(file, []byte(strings.ReplaceAll(text, ";", "\r\n")), 0o600); err != nil {
		t.Fatal(err)
	}
	return Load(file, env, nil)
}

func TestReference(t *testing.T) {
	golden.File(t, "../../docs/reference/configuration.md", Reference())
}

func TestLoad_KafkaSample(t *testing.T) {
	c, err := Load("testdata/kafka_sample.properties", nil, nil)
	if err != nil || len(c.Quorum) != 1 || c.Quorum[0].Address != "localhost:9093" ||
		!strings.Contains(fmt.Sprint(c.Warnings), ":11: num.io.threads: no effect") {
		t.Errorf("got quorum %v, warnings %v, error %v", c.Quorum, c.Warnings, err)
	}
}

func TestLoad_ReportsAllProblems(t *testing.T) {
	c, err := loadLines(t, "junk;node.idd=1;num.partitions=x;log.cleaner.enable=false;process.roles=broker;"+
		"listeners=SSL://:1;listener.name.ssl.ssl.client.auth=x;num.io.threads=1")
	if problems, _ := errors.AsType[Problems](err); len(problems) != 7 || len(c.Warnings) != 1 {
		t.Errorf("got %v and warnings %v, want 7 errors and 1 warning", err, c.Warnings)
	}
}

func TestLoad_KafkaKeys(t *testing.T) {
	const voters = ";controller.quorum.voters=1@localhost:9093"
	for _, c := range []struct{ text, err, warning string }{
		{text: "log.cleanup.policy=delete;log.message.timestamp.type=LogAppendTime;compression.type=lz4"},
		{text: "max.connections=2147483647;log.cleaner.io.max.bytes.per.second=1.7976931348623157E308"},
		{text: "node.id=-1;broker.id=4;process.roles=broker" + voters, warning: "-1 selects the default"},
		{text: "process.roles=controller" + voters},
		{text: "process.roles=broker;node.id=2" + voters},
		{text: "process.roles=broker" + voters, err: "add the controller role"},
		{text: "process.roles=controller;listeners=:1" + voters, err: "serves no clients"},
		{text: "process.roles=broker,controller;node.id=2" + voters, warning: "add-voter"},
		{text: "controller.quorum.bootstrap.servers=a:1,b:1", err: "controller.quorum.voters=ID@a:1,ID@b:1"},
		{text: "security.inter.broker.protocol=SASL_SSL" + voters, err: "would not use SASL_SSL"},
		{text: "listeners=localhost:1;controller.quorum.voters=1@a:2", warning: "cannot reach"},
		{text: "num.io.treads=1", err: `did you mean "num.io.threads"`},
		{text: "socket.sendbuffer.bytes=1", err: `did you mean "socket.send.buffer.bytes"`},
		{text: "max.message.bytes=1", err: `did you mean "message.max.bytes"`},
		{text: "sasl.something.new=secret", err: "unknown key"},
		{text: "create.topic.policy.class.name=a.B", err: "plug-ins"},
		{text: "listener.name.a.plain.sasl.jaas.config=a.PlainLoginModule user_a=secret", err: "highwater user"},
		{text: "listener.name.a.scram-sha-256.sasl.jaas.config=" + scramModule + " secret", warning: "no effect"},
		{text: "listener.name.a.scram-sha-256.sasl.jaas.config=a.ScramLoginModule secret", err: "highwater user"},
		{text: "principal.builder.class=com.example.DefaultKafkaPrincipalBuilder", err: "plug-ins"},
		{text: "replica.selector.class=" + metadata.RackAwareSelector},
		{text: "replica.selector.class=com.example.RackAwareReplicaSelector", err: metadata.RackAwareSelector},
		{text: "group.coordinator.rebalance.protocols=classic", err: "always enabled"},
		{text: "group.coordinator.rebalance.protocols=classic,consumer,streams", warning: "always enabled"},
		{text: "max.incremental.fetch.session.cache.slots=0", err: "cannot be turned off"},
		{text: "max.incremental.fetch.session.cache.slots=2000", warning: "memory budget"},
		{text: "remote.log.manager.fetch.max.bytes.per.second=1000", err: "quota"},
		{text: "remote.log.storage.system.enable=true", err: "set remote.storage.url"},
		{text: "remote.log.storage.system.enable=false;remote.storage.url=file:///r", err: "remove one"},
		{text: "group.share.session.timeout.ms=1000", err: "must not exceed"},
		{text: "ssl.provider=BCJSSE", err: "Java providers"},
		{text: "log.retention.hours=0", err: "-1 for no limit"},
		{text: "log.retention.ms=1;log.retention.hours=0"},
		{text: "node.id=1;broker.id=2", err: "differs from node.id=1"},
		{text: "listeners=SASL_PLAINTEXT://h:1;sasl.kerberos.service.name=kafka", err: "GSSAPI"},
		{text: "listener.name.plaintext.max.connections=5"},
		{text: "listener.name.plaintext.max.connections=x", err: "not an integer"},
		{text: "listener.name.plaintext.num.network.threads=5", warning: "cannot be set for one listener"},
		{text: "listener.name.plaintext.max.connection.creation.rate=5", err: "max.connection.rate.per.ip"},
		{text: "listener.name.plaintext.plain.ssl.client.auth=required", err: "unknown key"},
		{text: "listener.name.plaintext.scram-sha-1.connections.max.reauth.ms=1", err: "unknown key"},
		{text: "listener.name.typo.max.connections=5", err: "unknown key"},
		{text: ProtocolMap + "=B:SSL;listener.name.b.ssl.client.auth=required", warning: "does not have that listener"},
		{text: "ssl.keystore.password=secret", warning: "PEM"},
		{text: "cruise.control.metrics.topic=a", warning: "plug-in"},
		{text: "log.flush.interval.ms=1", warning: "flushed before"},
		{text: "node.id=x;node.id=2", warning: "set again"},
		{text: "unclean.leader.election.enable=True", warning: "records are lost"},
	} {
		got, err := loadLines(t, c.text)
		if (err == nil) != (c.err == "") || !strings.Contains(fmt.Sprint(err), c.err) ||
			err == nil && (got.Warnings == nil) != (c.warning == "") ||
			!strings.Contains(fmt.Sprint(got.Warnings), c.warning) ||
			strings.Contains(fmt.Sprint(err, got.Warnings), "secret") {
			t.Errorf("%+v: got error %v, warnings %v", c, err, got.Warnings)
		}
	}
}

func TestLoad_RefusesKafkaKeysInVariablesToo(t *testing.T) {
	if _, err := loadLines(t, "", "HIGHWATER_SSL_CIPHER_SUITES=a"); !strings.Contains(fmt.Sprint(err), "cipher") {
		t.Errorf("got %v, want an error about cipher suites", err)
	}
	if _, err := loadLines(t, "", "HIGHWATER_PORT=tcp://10.0.0.1:9092"); err != nil {
		t.Errorf("a variable of Kubernetes: got %v, want no error", err)
	}
}

func TestLoad_AliasesAndSyntax(t *testing.T) {
	c, err := loadLines(t, "\ufeff"+`log.dir /d\u0061ta;controller.listener.names=raft;listeners=h\:1,RAFT\://h:2;`+
		"listener.security.protocol.map=RAFT:SSL;listener.name.raft.ssl.keystore.location=k;"+
		"ssl.truststore.location=t;controller.quorum.bootstrap.servers=h:2", "HIGHWATER_BROKER_ID=7")
	if err != nil || c.DataDir != "/data" || c.Quorum[0].Node != 7 || len(c.Listen) != 1 ||
		c.SecurityOf(event.PeerListener).Keystore != "k" {
		t.Errorf("got %+v, %v", c, err)
	}
}

// Kafka 4.4.0 changes all of these keys at run time. None may be called unknown.
func TestEffective_ExplainsWhyAKeyIsNotDynamic(t *testing.T) {
	c, _ := loadLines(t, "")
	set, server := c.Effective()
	settings, err := metadata.NewSettings(set, 0)
	if err == nil {
		settings, err = settings.WithServer(server)
	}
	if err != nil {
		t.Fatal(err)
	}
	if id := settings.DescribeBroker([]string{"broker.id"}, false); len(id) != 1 || id[0].Value != c.Value(NodeID) {
		t.Errorf("broker.id is described as %+v", id)
	}
	for key, want := range map[string]string{
		"cordoned.log.dirs": "", "sasl.kerberos.service.name": "does not implement",
		"max.connections": "", "connections.max.idle.ms": "only read at startup",
		"log.cleaner.backoff.ms": "", "sasl.kerberos.min.time.before.relogin": "", "log.cleaner.backof.ms": "Unknown",
	} {
		if _, got := settings.CheckDynamic(key); !strings.Contains(got, want) || want == "" && got != "" {
			t.Errorf("%s: got %q, want %q", key, got, want)
		}
	}
}

// kafkaTopicConfigs are the topic configs of Apache Kafka 4.4.0 that Highwater has too. Source: its LogConfig.
const kafkaTopicConfigs = `cleanup.policy compression.gzip.level compression.lz4.level compression.type
	compression.zstd.level delete.retention.ms errors.deadletterqueue.group.enable file.delete.delay.ms flush.messages
	flush.ms follower.replication.throttled.replicas index.interval.bytes leader.replication.throttled.replicas
	local.retention.bytes local.retention.ms max.compaction.lag.ms max.decompressed.message.bytes max.message.bytes
	message.timestamp.after.max.ms message.timestamp.before.max.ms message.timestamp.type min.cleanable.dirty.ratio
	min.compaction.lag.ms min.insync.replicas preallocate remote.copy.lag.bytes remote.copy.lag.ms
	remote.log.copy.disable remote.log.delete.on.disable remote.storage.enable retention.bytes retention.ms
	segment.bytes segment.index.bytes segment.jitter.ms segment.ms unclean.leader.election.enable`

// If Kafka rejects one config of a topic, MirrorMaker 4.3.2 copies none, so the guide must exclude each of Highwater's.
func TestMigrationGuide_ExcludesOwnTopicConfigs(t *testing.T) {
	const path = "../../docs/operating/migrating-from-kafka.md"
	page, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	_, block, _ := strings.Cut(string(page), "```properties\n")
	block, _, _ = strings.Cut(block, "```")
	settings, err := ParseProperties(path, block)
	if err != nil {
		t.Fatal(err)
	}
	patterns := splitList(Lookup(settings, "config.properties.exclude").Value)
	excluded := regexp.MustCompile("^(" + strings.Join(patterns, "|") + ")$")
	for _, d := range append(metadata.TopicConfigs(), metadata.ConfigDef{Name: metadata.OriginConfig},
		metadata.ConfigDef{Name: metadata.ImplicitConfigs}) {
		if !slices.Contains(strings.Fields(kafkaTopicConfigs), d.Name) && !excluded.MatchString(d.Name) {
			t.Errorf("add %s to config.properties.exclude in %s", d.Name, path)
		}
	}
}
