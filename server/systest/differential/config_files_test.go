package differential

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/highwater-log/highwater/server/config"
	"github.com/highwater-log/highwater/server/node"
	"github.com/highwater-log/highwater/server/systest/harness/kafka"
	"github.com/highwater-log/highwater/server/systest/harness/process"
	"github.com/highwater-log/highwater/server/systest/harness/target"
)

var baseFile = []string{
	"process.roles=broker,controller", "node.id=1", "controller.quorum.voters=1@localhost:9093",
	"listeners=PLAINTEXT://localhost:9092,CONTROLLER://localhost:9093", "controller.listener.names=CONTROLLER",
}

const (
	saslListener = "listeners=OUT://localhost:9092,PLAINTEXT://localhost:9094,CONTROLLER://localhost:9093 + " +
		"listener.security.protocol.map=OUT:SASL_PLAINTEXT,PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,OTHER:SSL + "
	scramListener = saslListener + "sasl.enabled.mechanisms=SCRAM-SHA-512 + "
)

// combinations are the settings that ConfigVerdicts.java cannot derive from the definitions of single keys.
var combinations = []string{
	"broker.id=1", "broker.id=2",
	"log.retention.ms=1000 + log.retention.hours=0", "log.retention.minutes=0 + log.retention.hours=1",
	"connections.max.idle.ms=1000 + connection.failed.authentication.delay.ms=1000",
	"connections.max.idle.ms=-1 + connection.failed.authentication.delay.ms=1000",
	"max.connections.per.ip=0 + max.connections.per.ip.overrides=10.0.0.1:5",
	"inter.broker.listener.name=PLAINTEXT + security.inter.broker.protocol=PLAINTEXT",
	"inter.broker.listener.name=CONTROLLER", "inter.broker.listener.name=MISSING",
	"listeners=PLAINTEXT://localhost:9093,CONTROLLER://localhost:9093",
	"advertised.listeners=MISSING://localhost:9092", "advertised.listeners=PLAINTEXT://0.0.0.0:9092",
	"log.cleaner.min.compaction.lag.ms=2 + log.cleaner.max.compaction.lag.ms=1",
	"group.min.session.timeout.ms=2 + group.max.session.timeout.ms=1",
	"replica.selector.class=org.apache.kafka.common.replica.RackAwareReplicaSelector",
	"group.coordinator.rebalance.protocols=classic", "max.incremental.fetch.session.cache.slots=0",
	"remote.log.storage.system.enable=true", "controlled.shutdown.enable=false",
	scramListener + "listener.name.out.max.connections=10",
	scramListener + "listener.name.out.num.network.threads=4",
	scramListener + "listener.name.out.scram-sha-512.connections.max.reauth.ms=1000",
	scramListener + "listener.name.out.connections.max.idle.ms=1000",
	scramListener + "listener.name.out.max.connection.creation.rate=10",
	scramListener + "listener.name.controller.max.connections=10",
	scramListener + "listener.name.other.ssl.client.auth=required",
	saslListener + "sasl.kerberos.service.name=kafka",
}

// TestConfigFiles requires that a broker refuses the files that Kafka refuses and accepts the others, unless
// testdata/known_configs.txt gives a reason.
func TestConfigFiles(t *testing.T) {
	cmd := kafka.Source(t, "testdata/ConfigVerdicts.java", baseFile...)
	cmd.Stdin = strings.NewReader(strings.Join(combinations, "\n"))
	r := process.RunCommand(t, 10*time.Minute, cmd)
	verdicts := strings.Split(strings.TrimSpace(r.Stdout), "\n")
	if r.Code != 0 || len(verdicts) < 1000 {
		t.Fatalf("got exit code %d and %d verdicts, want 0 and over 1000:\n%s", r.Code, len(verdicts), r.Stderr)
	}
	known, file := readKnown(t, "testdata/known_configs.txt"), filepath.Join(t.TempDir(), "server.properties")
	for _, line := range verdicts {
		verdict, settings, _ := strings.Cut(line, " ")
		lines := slices.Concat(baseFile, strings.Split(settings, " + "))
		target.Must(t, os.WriteFile(file, []byte(strings.Join(lines, "\n")), 0o600))
		c, err := config.Load(file, nil, nil)
		if err == nil {
			err = errors.Join(node.CheckSettings(&c)...)
		}
		if err == nil {
			err = errors.Join(c.CheckPorts()...)
		}
		// The value of a key without effect need not be valid.
		ignored := slices.ContainsFunc(c.Warnings, func(w config.Problem) bool {
			return strings.HasPrefix(settings, w.Key+"=") && strings.HasPrefix(w.Message, "no effect") &&
				!strings.Contains(w.Message, "set again") && w.Key != "broker.id"
		})
		differs := verdict == "accepts" && err != nil || verdict == "refuses" && err == nil && !ignored
		if differs && !known.explains(line) {
			t.Errorf("Kafka %s, but Highwater's error is: %v", line, err)
		}
		for _, w := range c.Warnings {
			if strings.Contains(w.Message, "the key is unknown") {
				t.Errorf("Kafka's key %s is not classified: add it to server/config/kafka_keys.go", w.Key)
			}
		}
	}
	known.checkAllUsed(t)
}
