package interop

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/core/coretest/testsize"
	"github.com/highwater-log/highwater/server/systest/harness/cache"
	"github.com/highwater-log/highwater/server/systest/harness/process"
	"github.com/highwater-log/highwater/server/systest/harness/target"
)

const (
	openTofu        = "opentofu=1.11.5"
	providerModule  = "github.com/Mongey/terraform-provider-kafka"
	providerVersion = "v0.13.1"
)

// terraform is a working directory of OpenTofu that manages topics of one cluster with the Kafka provider.
type terraform struct {
	*testing.T
	cluster    *target.Cluster
	tools, dir string
}

func newTerraform(t *testing.T, c *target.Cluster) *terraform {
	tools := cache.Dir(t, "terraform", []byte(openTofu+providerVersion), func(dir string) {
		cache.Run(t, dir, "micromamba", "create", "-y", "-p", dir+"/runtime", "-c", "conda-forge", openTofu)
		module := fmt.Sprintf("module provider\n\ngo 1.26\n\nrequire %s %s\n", providerModule, providerVersion)
		target.Must(t, os.WriteFile(dir+"/go.mod", []byte(module), 0o644))
		cache.Run(t, dir, "go", "build", "-mod=mod", "-o", dir, providerModule)
	})
	tf := &terraform{T: t, cluster: c, tools: tools, dir: t.TempDir()}
	tf.write("cli.tfrc", fmt.Appendf(nil, "provider_installation {\n dev_overrides {\n \"mongey/kafka\" = %q\n }\n}\n",
		tools))
	return tf
}

func (tf *terraform) write(name string, data []byte) {
	target.Must(tf, os.WriteFile(filepath.Join(tf.dir, name), data, 0o644))
}

// define replaces the definition with topics that have two partitions and the given configs.
func (tf *terraform) define(topics map[string]map[string]string) {
	type object = map[string]any
	resources := object{}
	for name, configs := range topics {
		resources[name] = object{"name": name, "partitions": 2, "replication_factor": 1, "config": configs}
	}
	tf.write("main.tf.json", target.Value(json.Marshal(object{
		"terraform": object{"required_providers": object{"kafka": object{"source": "mongey/kafka"}}},
		"provider":  object{"kafka": object{"bootstrap_servers": tf.cluster.Addresses(), "tls_enabled": false}},
		"resource":  object{"kafka_topic": resources},
	})))
}

func (tf *terraform) run(line string) string {
	tf.Helper()
	cmd := exec.Command(tf.tools+"/runtime/bin/tofu", strings.Fields(line)...)
	cmd.Dir, cmd.Env = tf.dir, append(os.Environ(), "TF_CLI_CONFIG_FILE=cli.tfrc", "TF_CLI_ARGS=-no-color")
	r := process.RunCommand(tf, 5*time.Minute, cmd)
	if r.Code != 0 {
		tf.Fatalf("tofu %s: exit code %d\n%s%s", line, r.Code, r.Stdout, r.Stderr)
	}
	return r.Stdout
}

// apply requires an apply to add and change the given numbers of topics.
func (tf *terraform) apply(about string, added, changed int) {
	tf.Helper()
	want := fmt.Sprintf("Resources: %d added, %d changed, 0 destroyed.", added, changed)
	if out := tf.run("apply -auto-approve"); !strings.Contains(out, want) {
		tf.Fatalf("%s: want %q, got:\n%s", about, want, out)
	}
	tf.Logf("%s: %s", about, want)
}

// requireRetention checks the effective retention.ms of a topic.
func (tf *terraform) requireRetention(topic, want string) {
	tf.Helper()
	for _, c := range target.Value(tf.cluster.Admin(tf).DescribeTopicConfigs(tf.Context(), topic))[0].Configs {
		if c.Key == "retention.ms" && c.MaybeValue() != want {
			tf.Fatalf("%s has retention.ms=%s, want %s", topic, c.MaybeValue(), want)
		}
	}
}

// The provider owns every config whose source is not a default, so it finds any internal state that is shown as one.
// The source has a longer default retention than the other clusters, which its copies must keep.
func TestTerraform(t *testing.T) {
	testsize.Require(t, testsize.Nightly, "installs OpenTofu with micromamba, and builds its Kafka provider")
	const retention = "3600000000"
	store, backups := "file://"+t.TempDir(), "file://"+t.TempDir()
	source := target.Highwater(t, highwater, 1, "log.retention.ms="+retention, "remote.storage.url="+store,
		"remote.log.manager.task.interval.ms=100")
	topics := map[string]map[string]string{
		"plain": {},
		"orders": {
			"cleanup.policy": "delete,compact", "min.cleanable.dirty.ratio": "0.25", "segment.ms": "604800000",
			"message.timestamp.type": "LogAppendTime",
		},
	}
	tf := newTerraform(t, source)
	tf.define(topics)
	tf.apply("new", 2, 0)
	tf.apply("ordinary", 0, 0)
	target.Must(t, source.Client(t).ProduceSync(t.Context(), &kgo.Record{Topic: "orders", Key: []byte("k")}).FirstErr())

	source.Run(t, 0, "topic delete orders")
	source.Run(t, 0, "topic undelete orders")
	tf.apply("undeleted", 0, 0)

	// adopt imports the topics of another cluster with the definition that they have at the source.
	adopt := func(about string, c *target.Cluster) *terraform {
		tf := newTerraform(t, c)
		tf.define(topics)
		for name := range topics {
			target.Eventually(t, time.Minute, func() error {
				_, err := c.Try(t, 0, "topic describe "+name)
				return err
			})
			tf.run("import kafka_topic." + name + " " + name)
			tf.requireRetention(name, retention)
		}
		tf.apply(about, 0, 0)
		tf.apply(about+", again", 0, 0)
		return tf
	}
	source.Run(t, 0, "backup create --to "+backups)
	restored := target.Highwater(t, highwater, 1)
	restored.Run(t, 0, "backup restore --from "+backups)
	adopt("restored", restored)

	standby := target.Highwater(t, highwater, 1)
	standby.Run(t, 0, "mirror create dr --topics plain|orders --source "+source.Bootstrap())
	mirrored := adopt("mirrored", standby)
	topics["orders"]["deletion.protection"] = "true" // A mirror leaves this config to the operator.
	mirrored.define(topics)
	mirrored.apply("mirrored and edited", 0, 1)
	mirrored.apply("mirrored and edited, again", 0, 0)

	standby.Run(t, 0, "mirror promote dr")
	mirrored.apply("promoted", 0, 0)
	topics["orders"]["segment.ms"] = "3600000"
	topics["plain"]["retention.ms"] = retention
	mirrored.define(topics)
	mirrored.apply("promoted and edited", 0, 2)
	mirrored.apply("promoted and edited, again", 0, 0)
	mirrored.requireRetention("orders", retention)

	tiered := map[string]string{"remote.storage.enable": "true", "segment.bytes": "4096"}
	source.CreateTopic(t, "tiered", 2, "remote.storage.enable=true", "segment.bytes=4096")
	archive := target.Highwater(t, highwater, 1, "remote.storage.url=file://"+t.TempDir())
	target.Eventually(t, time.Minute, func() error {
		_, err := archive.Try(t, 0, "tier restore tiered --from "+store)
		return err
	})
	topics = map[string]map[string]string{"tiered": tiered}
	adopt("restored from tiered storage", archive)
}
