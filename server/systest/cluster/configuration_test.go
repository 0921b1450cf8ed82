package cluster

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/highwater-log/highwater/server/systest/harness/process"
)

func expectCommand(t *testing.T, code int, text string, args ...string) {
	t.Helper()
	if r := process.Run(t, time.Minute, highwater, args...); r.Code != code ||
		!strings.Contains(r.Stdout+r.Stderr, text) {
		t.Errorf("%v: got %+v, want exit code %d and %q", args, r, code, text)
	}
}

func TestRoles_DedicatedController(t *testing.T) {
	t.Parallel()
	data, address := process.DataDirs(t, 2), process.FreeAddress(t)
	common := "num.shards=1\ndelete.topic.enable=false\ncontroller.quorum.voters=1@" + address
	process.New(t, highwater, data[0], "--listen", "CONTROLLER://"+address,
		"--config", process.ConfigFile(t, common, "process.roles=controller")).Launch(t)
	b := process.New(t, highwater, data[1], "--config",
		process.ConfigFile(t, common, "process.roles=broker", "broker.id=2"))
	b.Start(t)
	adm := admin(t, b)
	if _, err := adm.CreateTopic(t.Context(), 1, 2, nil, "t"); !errors.Is(err, kerr.InvalidReplicationFactor) {
		t.Errorf("two replicas on one broker: %v", err)
	}
	if _, err := adm.CreateTopic(t.Context(), 4, -1, nil, "t"); err != nil {
		t.Fatal(err)
	}
	m, err := adm.Metadata(t.Context(), "t")
	if err != nil || len(m.Brokers) != 1 || m.Topics["t"].Partitions[0].Leader != 2 ||
		m.Topics["t"].Partitions[1].Leader != 2 {
		t.Errorf("got %+v, %v; want only broker 2", m, err)
	}
	if _, err := adm.DeleteTopic(t.Context(), "t"); !errors.Is(err, kerr.TopicDeletionDisabled) {
		t.Errorf("deletion: %v", err)
	}
	expectCommand(t, 0, "", "cluster", "status", "-b", b.Address)

	// The check reads the directory of a running broker.
	dirs := "log.dirs=" + data[1]
	expectCommand(t, 0, "errors: 0", "config", "check", process.ConfigFile(t, dirs, "node.id=2"))
	expectCommand(t, 10, "belongs to broker 2", "config", "check", process.ConfigFile(t, dirs, "node.id=3"))
	expectCommand(t, 0, "errors: 0", "config", "check", // A member may gain a disk and a shard.
		process.ConfigFile(t, dirs+","+t.TempDir(), "node.id=2", "num.shards=2"))
}

func TestAdvertisedAddress_Unreachable(t *testing.T) {
	t.Parallel()
	wrong := process.FreeAddress(t)
	b := process.New(t, highwater, process.DataDirs(t, 1)[0], "--shards", "1", "--advertise", wrong)
	b.Start(t)
	if b.AwaitOutput(time.Minute, "advertised address is unreachable") == "" {
		t.Error("the broker logs no warning")
	}
	cmd := process.Command(t.Context(), highwater, "produce", "t", "-b", b.Address, "--timeout", "2s")
	cmd.Stdin = strings.NewReader("x\n")
	if r := process.RunCommand(t, time.Minute, cmd); r.Code == 0 || !strings.Contains(r.Stderr, "advertises "+wrong) {
		t.Errorf("got %+v, want an error that names the advertised address", r)
	}
}

func TestConfigCheck(t *testing.T) {
	const sample = "../../config/testdata/kafka_sample.properties"
	expectCommand(t, 0, `"errors": []`, "config", "check", sample, "--output", "json")
	expectCommand(t, 10, "num.io.threads: no effect", "config", "check", sample, "--strict")
	expectCommand(t, 10, "errors: 2", "config", "check", process.ConfigFile(t, "node.idd=1", "num.partitions=0"))
	expectCommand(t, 10, "/absent.pem", "config", "check",
		process.ConfigFile(t, "listeners=SSL://:1", "ssl.keystore.location=/absent.pem"))
	expectCommand(t, 10, "errors: 2", "config", "check",
		process.ConfigFile(t, "num.partitions=0", "listeners=SSL://:9092", "ssl.keystore.location=/absent.pem"))
	expectCommand(t, 2, "/absent", "config", "check", "/absent")
}
