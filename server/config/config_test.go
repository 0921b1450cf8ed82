package config

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

func TestLoad_Defaults(t *testing.T) {
	c, err := Load("", nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	if c.NodeID != 1 || c.DataDir != "./highwater-data" || len(c.Listen) != 1 ||
		c.Listen[0].String() != "127.0.0.1:9092" {
		t.Errorf("defaults %+v", c)
	}
	if c.Value(metadata.AutoCreateTopics) != "true" || c.MaxIdle != 10*time.Minute ||
		c.Int64(metadata.MessageMaxBytes) != 1048588 || c.Advertised != nil {
		t.Errorf("defaults %+v", c)
	}
}

func TestLoad_Precedence(t *testing.T) {
	file := filepath.Join(t.TempDir(), "server.properties")
	text := "# mine\nnode.id = 2\nnum.partitions: 6\n! also a comment\nlisteners=PLAINTEXT://0.0.0.0:1,\\\n  h:2\n"
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	env := []string{"PATH=/bin", "HIGHWATER_NODE_ID=3", "HIGHWATER_JOURNAL_BYTES=512MiB"}
	c, err := Load(file, env, []Setting{{Key: NodeID, Value: "4", Where: "--node-id"}})
	if err != nil {
		t.Fatal(err)
	}
	if c.NodeID != 4 || c.Int64(metadata.DefaultPartitions) != 6 || c.JournalBytes != 512<<20 {
		t.Errorf("merged %+v", c)
	}
	if len(c.Listen) != 2 || c.Listen[0].String() != "0.0.0.0:1" || !c.Listen[0].IsWildcard() ||
		c.Listen[1].IsWildcard() {
		t.Errorf("listeners %v", c.Listen)
	}
}

func TestLoad_ErrorsNameSourceAndRemedy(t *testing.T) {
	for _, c := range []struct {
		name, file string
		env        []string
		want       []string
	}{
		{"typo", "node.idd=1", nil, []string{"f:1", `"node.idd"`, `did you mean "node.id"`}},
		{"swapped letters", "num.partitoins=3", nil, []string{`did you mean "num.partitions"`}},
		{"typo in the environment", "", []string{"HIGHWATER_NODEID=1"}, []string{`did you mean "HIGHWATER_NODE_ID"`}},
		{"ZooKeeper", "zookeeper.connect=x", nil, []string{"f:1", Quorum}},
		{"not a number", "\nnode.id=one", nil, []string{"f:2", "node.id", `"one"`}},
		{"out of range", "num.partitions=0", nil, []string{"1 to 10000"}},
		{"not a boolean", "auto.create.topics.enable=yes", nil, []string{"neither true nor false"}},
		{"no value", "node.id", nil, []string{"node.id", `""`}},
		{"repeated directory", "log.dirs=/a,/b, /a/", nil, []string{"/a is listed twice"}},
		{"protocol", "listeners=INSIDE://h:1", nil, []string{"PLAINTEXT"}},
		{"port", "listeners=h:99999", nil, []string{"0 to 65535"}},
		{"no listener", "listeners=", nil, []string{"listeners is empty"}},
		{"bytes", "journal.bytes=lots", nil, []string{"1MiB"}},
		{"disk loop", "disk.loop=iouring", nil, []string{"auto, io_uring, posix", `did you mean "io_uring"`}},
		{"http listener", "http.listener=9644", nil, []string{"http.listener", "HOST:PORT"}},
		{"level", "logging.level=wran", nil, []string{"debug, info, warn, error", `did you mean "warn"`}},
		{"escape", `log.dirs=C:\data`, nil, []string{"backslash"}},
	} {
		t.Run(c.name, func(t *testing.T) {
			settings, err := ParseProperties("f", c.file)
			if err == nil {
				variables, _ := fromEnv(c.env)
				_, err = merge(append(settings, variables...))
			}
			if err == nil {
				t.Fatal("accepted")
			}
			for _, want := range c.want {
				if !strings.Contains(err.Error(), want) {
					t.Errorf("error %q does not contain %q", err, want)
				}
			}
		})
	}
}

func TestKeys_AreDescribed(t *testing.T) {
	seen := make(map[string]bool)
	for _, k := range Keys() {
		if seen[k.Name] || k.Doc == "" || k.Type == "" || (k.set == nil) == (k.core == nil) || k.Env == "" {
			t.Errorf("key %+v", k)
		}
		seen[k.Name] = true
		if found, err := Find(k.Env); err != nil || found.Name != k.Name {
			t.Errorf("Find(%s) = %s, %v", k.Env, found.Name, err)
		}
	}
}

func TestKeys_AreDefinedOnce(t *testing.T) {
	for _, d := range metadata.BrokerConfigs() {
		if slices.ContainsFunc(serverKeys(), func(k Key) bool { return k.Name == d.Name }) {
			t.Errorf("%s is defined in both server/config and core/metadata", d.Name)
		}
	}
}

// A key whose type or name suggests a secret must be reported as a password. A path reveals nothing.
func TestKeys_HideSecrets(t *testing.T) {
	suspect := regexp.MustCompile(`password|secret|jaas|credential|token|\.key$|url$|endpoint$`)
	for _, k := range Keys() {
		hidden := k.reportAs == event.ConfigTypePassword || k.core != nil && k.core.URL
		// The broker does not start if remote.storage.url has credentials or a query.
		if (suspect.MatchString(k.Name) || k.Type == "URL") && k.Type != "path" && k.Name != metadata.RemoteURL &&
			!hidden {
			t.Errorf("DescribeConfigs would reveal %s", k.Name)
		}
	}
}
