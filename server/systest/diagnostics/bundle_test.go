package diagnostics

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"context"
	"encoding/base64"
	"encoding/hex"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/server/admin"
	"github.com/highwater-log/highwater/server/diagnostics"
	"github.com/highwater-log/highwater/server/retry"
	"github.com/highwater-log/highwater/server/systest/harness/process"
	"github.com/highwater-log/highwater/server/systest/harness/target"
)

// readBundle returns the files of an archive by their names below its directory. It decompresses the profiles.
func readBundle(t *testing.T, path string) map[string]string {
	t.Helper()
	files := map[string]string{}
	archive := tar.NewReader(target.Value(gzip.NewReader(bytes.NewReader(target.Value(os.ReadFile(path))))))
	for {
		header, err := archive.Next()
		if err == io.EOF {
			return files
		}
		target.Must(t, err)
		content := io.Reader(archive)
		if strings.HasSuffix(header.Name, ".pprof") {
			content = target.Value(gzip.NewReader(archive))
		}
		_, name, _ := strings.Cut(header.Name, "/")
		files[name] = string(target.Value(io.ReadAll(content)))
	}
}

// startTraffic writes and reads records that have the marker in every part, as the user admin.
func startTraffic(s *secured) {
	s.CreateTopic(s.t, "orders", 2, "retention.ms=123456789")
	client := s.Client(s.t, kgo.ClientID("shop"), kgo.SoftwareNameAndVersion("shop-client", "1.2.3"),
		kgo.ConsumeTopics("orders"), kgo.ConsumerGroup("billing"), kgo.RecordPartitioner(kgo.RoundRobinPartitioner()),
		kgo.ProducerBatchCompression(kgo.NoCompression()))
	ctx, cancel := context.WithCancel(s.t.Context())
	var running sync.WaitGroup
	running.Go(func() {
		for retry.Sleep(ctx, 20*time.Millisecond) == nil {
			client.TryProduce(ctx, &kgo.Record{
				Topic: "orders", Key: []byte(marker + "-key"), Value: []byte(marker + "-value"),
				Headers: []kgo.RecordHeader{{Key: marker + "-header", Value: []byte(marker + "-header-value")}},
			}, nil)
		}
	})
	running.Go(func() {
		for ctx.Err() == nil {
			client.PollFetches(ctx)
		}
	})
	s.t.Cleanup(func() {
		cancel()
		running.Wait()
	})
}

func TestSecuredCluster(t *testing.T) {
	t.Parallel()
	closed := process.FreeAddress(t)
	s := startSecured(t, []string{"broker,controller", "broker,controller", "controller"},
		"sasl.enabled.mechanisms=SCRAM-SHA-512,OAUTHBEARER", "group.initial.rebalance.delay.ms=0",
		"sasl.oauthbearer.expected.issuer=issuer", "sasl.oauthbearer.expected.audience=kafka",
		"sasl.oauthbearer.jwks.endpoint.url=https://user:"+marker+"@"+closed+"/keys?token="+marker,
		"remote.storage.url=s3://bucket/prefix", "remote.storage.s3.endpoint=http://"+closed,
		"remote.storage.s3.region=local", "ssl.keystore.password="+marker, "min.insync.replicas=1",
		"default.replication.factor=2", "offsets.topic.replication.factor=2")
	s.addUser("guest")
	startTraffic(s)
	testClients(s)
	testBundle(s)
	testFrozenBroker(s)
}

type clientList struct{ Brokers []admin.BrokerClients }

func testClients(s *secured) {
	t := s.t
	// An idle client is listed too, and its name cannot control the terminal.
	target.Must(t, s.clientOf("guest", kgo.ClientID("idle\x1b[2J")).Ping(t.Context()))
	target.Eventually(t, timeout, func() error {
		out := s.run("admin", 0, "cluster clients --window 500ms --client-id shop --output json")
		list := decode[clientList](t, out)
		busy := 0
		for _, b := range list.Brokers {
			want := diagnostics.ClientKey{
				Principal: "User:admin", ClientID: "shop", Software: "shop-client", Version: "1.2.3", Host: "127.0.0.1",
				Listener: "SASL_SSL",
			}
			if c := b.Clients.Clients; len(c) == 1 && c[0].ClientKey == want && c[0].Connections > 1 &&
				c[0].Requests > 0 && c[0].ProducedBytes > 0 && c[0].FetchedBytes > 0 {
				busy++
			}
		}
		return target.Expect(len(list.Brokers) == 2 && busy == 2, "want one busy client on both brokers:\n%s", out)
	})
	s.run("admin", 0, "cluster clients --window 100ms --principal guest", "User:guest", `"idle\x1b[2J"`)
	s.run("admin", 0, "cluster clients --window 100ms --limit 1 --broker 2", "broker 2 has ", "more client(s)")
	s.run("admin", 2, "cluster clients --broker 7", "no broker 7")
	s.run("admin", 2, "cluster clients --window 1h", "--window")
	s.run("guest", 1, "cluster clients", "User:guest lacks DESCRIBE on the cluster")
	s.run("admin", 0, "acl add --user guest --operation describe --cluster")
	s.await("guest", 0, "cluster clients --window 100ms", "shop-client")
}

func testBundle(s *secured) {
	t, dir := s.t, s.t.TempDir()
	source := writeFile(t, "security.protocol=SASL_PLAINTEXT", "sasl.mechanism=PLAIN",
		`sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required username="mirror" `+
			`password="`+marker+`-mirror";`)
	target.Eventually(t, timeout, func() error { // The mirror is created although its source does not respond.
		s.Command(t, "mirror", "create", "east", "--topics", ".*", "--source", process.FreeAddress(t),
			"--source-config", source, "--timeout", "2s", "--command-config", s.configs["admin"])
		return target.Expect(strings.Contains(s.Command(t, "mirror", "list", "--command-config",
			s.configs["admin"]).Stdout, "east"), "the mirror is not listed")
	})
	path := filepath.Join(dir, "all.tar.gz")
	s.run("admin", 0, "debug bundle "+path+" --cpu-profile 300ms --timeout 1m", "node-3: done")
	s.run("admin", 1, "debug bundle "+path, "file exists")
	if mode := target.Value(os.Stat(path)).Mode().Perm(); mode != 0o600 {
		t.Errorf("the bundle has mode %o, want 600", mode)
	}
	files := readBundle(t, path)
	want := map[string]string{
		"manifest.json": "node-2/heap.pprof", "cluster/status.json": `"quorum"`, "cluster/topics.json": "123456789",
		"cluster/mirrors.json": "east", "cluster/groups.json": "billing", "node-1/clients.json": "shop-client",
		"node-1/dynamic-config.json": "cluster",
	}
	for _, id := range []string{"1", "2", "3"} {
		for name, text := range map[string]string{
			"config.json": `"node.id": "` + id, "process.json": `"node": ` + id, "metrics.txt": "highwater_ready",
			"events.txt": "events (>) and effects (<)", "goroutines.txt": "node.(*loop).run",
			"heap.pprof": "inuse_space", "cpu.pprof": "nanoseconds",
		} {
			want["node-"+id+"/"+name] = text
		}
	}
	for name, text := range want {
		if !strings.Contains(files[name], text) {
			t.Errorf("%s lacks %q:\n%.500s", name, text, files[name])
		}
	}
	const hidden = `"sasl.oauthbearer.jwks.endpoint.url": "[hidden]"`
	if !strings.Contains(files["node-1/config.json"], hidden) {
		t.Errorf("the configuration lacks %s", hidden)
	}
	secrets := []string{
		marker, hex.EncodeToString([]byte(marker)), base64.StdEncoding.EncodeToString([]byte(marker)), "PRIVATE KEY",
	}
	for name, content := range files {
		for _, secret := range secrets {
			if before, after, found := strings.Cut(content, secret); found {
				t.Errorf("%s holds a secret: %s%s%.80s", name, before[max(len(before)-80, 0):], secret, after)
			}
		}
	}

	denied := filepath.Join(dir, "denied.tar.gz")
	s.run("guest", 10, "debug bundle "+denied, "User:guest lacks ALTER on the cluster")
	for name := range readBundle(t, denied) {
		if strings.HasPrefix(name, "node-") {
			t.Errorf("a user without ALTER got %s", name)
		}
	}
}

func testFrozenBroker(s *secured) {
	t := s.t
	s.Brokers[1].Freeze(t)
	defer s.Brokers[1].Thaw(t)
	target.Eventually(t, timeout, func() error { // The short timeout may be too short for the others too.
		path := filepath.Join(t.TempDir(), "partial.tar.gz")
		line := "debug bundle " + path + " --cpu-profile 0 --timeout 2s --command-config " + s.configs["admin"]
		if _, err := s.Try(t, 10, line, "missing node-2: ", "no response within 2s"); err != nil {
			return err
		}
		files := readBundle(t, path)
		return target.Expect(files["node-1/metrics.txt"] != "" && files["node-3/events.txt"] != "" &&
			strings.Contains(files["manifest.json"], "no response"),
			"the bundle lacks parts:\n%s", files["manifest.json"])
	})
	s.await("admin", 0, "cluster clients --window 100ms --timeout 2s", "shop-client", "broker 2 is fenced: no response")
}

// A broker that waits for its quorum answers no Metadata request, and is the kind that needs a bundle.
func TestBundle_BrokerWithoutCluster(t *testing.T) {
	t.Parallel()
	b := process.New(t, highwater, filepath.Join(t.TempDir(), "data"), "--config", writeFile(t, small...),
		"--node-id", "2", "--quorum", "1@"+process.FreeAddress(t))
	c := &target.Cluster{Binary: highwater, Nodes: []target.Node{{Address: b.Address}}}
	path := filepath.Join(t.TempDir(), "bundle.tar.gz")
	c.Run(t, 1, "debug bundle "+path, "nothing could be collected")
	if _, err := os.Stat(path); err == nil {
		t.Error("an empty bundle was left behind")
	}
	b.Launch(t)
	target.Eventually(t, timeout, func() error {
		os.Remove(path)
		if _, err := c.Try(t, 10, "debug bundle "+path+" --cpu-profile 0 --timeout 2s", "missing cluster"); err != nil {
			return err
		}
		files := readBundle(t, path)
		lacking := slices.ContainsFunc([]string{"process.json", "events.txt", "metrics.txt"}, func(name string) bool {
			return files["bootstrap-1/"+name] == ""
		})
		return target.Expect(!lacking, "the bundle lacks parts:\n%s", files["manifest.json"])
	})

	r := c.Command(t, "debug", "bundle", "-", "--cpu-profile", "0", "--timeout", "2s")
	target.Must(t, os.WriteFile(path, []byte(r.Stdout), 0o600))
	if readBundle(t, path)["manifest.json"] == "" || !strings.Contains(r.Stderr, "files to standard output") ||
		strings.Contains(r.Stdout, "files to standard output") {
		t.Errorf("standard output is not just the archive; standard error: %s", r.Stderr)
	}
}
