package config

import (
	"testing"

	"github.com/highwater-log/highwater/core/metadata"
)

func TestLoad_IgnoresForeignVariables(t *testing.T) {
	foreign := []string{
		"HIGHWATER_PORT=tcp://10.0.0.1:9092", "HIGHWATER_SERVICE_HOST=10.0.0.1", "HIGHWATER_PORT_9092_TCP_PROTO=tcp",
		"HIGHWATER_HTTP_PORT=9644", "HIGHWATER_NODE_IP=10.0.0.2",
	}
	c, err := Load("", append(foreign, "HIGHWATER_MAX_CONNECTIONS_PER_IP=3"), nil)
	if err != nil || c.Int64("max.connections.per.ip") != 3 || len(c.IgnoredEnv) != len(foreign) {
		t.Errorf("got %+v, %v; want only the foreign variables ignored", c, err)
	}
}

func TestLoad_AcceptsKafkaSyntax(t *testing.T) {
	c, err := Load("", []string{
		"HIGHWATER_NODE_ID= 3 ", "HIGHWATER_LOG_RETENTION_BYTES=-2", "HIGHWATER_LOG_RETENTION_HOURS=-2",
		"HIGHWATER_MESSAGE_MAX_BYTES=+2000",
	}, nil)
	if err != nil || c.NodeID != 3 || c.Int64("log.retention.bytes") != -1 ||
		c.Int64("log.retention.hours") != -1 || c.Int64("message.max.bytes") != 2000 {
		t.Errorf("got %+v, %v", c, err)
	}
}

func TestLoad_ConvertsValuesForTheCore(t *testing.T) {
	const invalid = "invalid"
	for text, want := range map[string]string{
		"log.segment.bytes=1MiB":                      "1048576",
		"log.segment.bytes=4096":                      invalid,
		"log.segment.bytes=2GiB":                      invalid,
		"message.max.bytes=64MiB":                     "67108864",
		"message.max.bytes=67108865":                  invalid,
		"log.retention.bytes=1GB":                     "1000000000",
		"log.retention.bytes=0":                       "0",
		"log.retention.ms=-7":                         "-1",
		"log.retention.minutes=-7":                    "-1",
		"log.roll.hours=0":                            invalid,
		"log.roll.ms=1MiB":                            invalid,
		"log.cleaner.dedupe.buffer.size=1000":         invalid,
		"log.cleaner.io.max.bytes.per.second=1.5E3":   "1500",
		"log.cleaner.io.max.bytes.per.second=1.7E308": "1125899906842624",
		"log.cleaner.io.max.bytes.per.second=1MiB":    "1048576",
		"follower.replication.throttled.rate=10MiB":   "10485760",
		"follower.replication.throttled.rate=0":       invalid,
		"auto.create.topics.enable=FALSE":             "false",
		"default.replication.factor=0":                "",
		"default.replication.factor=-1":               invalid,
		"min.insync.replicas=2 min.insync.replicas=0": "",
		"authorizer.class.name=a.B":                   invalid,
		"super.users=admin":                           invalid,
	} {
		c, err := loadWords(text)
		set, _ := c.Effective()
		got := ""
		if err != nil {
			got = invalid
		} else if len(set) > 0 {
			got = set[0].Value
		}
		if got != want {
			t.Errorf("%s: the core gets %q (error %v), want %q", text, got, err, want)
		}
	}
}

func TestEffective_ReportsDerivedValues(t *testing.T) {
	const voters = "controller.quorum.voters=1@localhost:1,2@localhost:2,3@localhost:3 "
	const renamed = "controller.listener.names=RAFT listeners=h:1,RAFT://h:2 controller.quorum.bootstrap.servers=h:2"
	for _, c := range []struct{ text, key, want string }{
		{voters, "default.replication.factor", "3"},
		{voters + "default.replication.factor=2", "default.replication.factor", "2"},
		{voters, Roles, "broker,controller"},
		{voters + "node.id=4", Roles, "broker"},
		{voters, Listeners, "PLAINTEXT://127.0.0.1:9092,CONTROLLER://localhost:1"},
		{renamed, Listeners, "PLAINTEXT://h:1,RAFT://h:2"},
		{renamed, Quorum, "1@h:2"},
		{"http.listener=:1", HTTPAPIEnable, "false"},
		{"queued.max.request.bytes=9223372036854775807", QueuedBytes, "26843500"},
		{"log.cleaner.dedupe.buffer.size=2MiB", "log.cleaner.dedupe.buffer.size", "2097152"},
	} {
		loaded, err := loadWords("memory.max.bytes=512MiB " + c.text)
		if err == nil {
			err = loaded.FitMemory(1)
		}
		if err != nil {
			t.Fatal(err)
		}
		set, server := loaded.Effective()
		s, err := metadata.NewSettings(set, 0)
		if err == nil {
			s, err = s.WithServer(server)
		}
		if err != nil {
			t.Fatal(err)
		}
		if got := s.DescribeBroker([]string{c.key}, false); len(got) != 1 || got[0].Value != c.want {
			t.Errorf("%s: got %+v, want %s=%s", c.text, got, c.key, c.want)
		}
	}
}
