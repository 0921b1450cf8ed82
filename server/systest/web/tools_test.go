package web

import (
	"context"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"os/exec"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/core/coretest/testsize"
	"github.com/highwater-log/highwater/server/systest/harness/cache"
	"github.com/highwater-log/highwater/server/systest/harness/process"
	"github.com/highwater-log/highwater/server/systest/harness/target"
)

const schemathesis, playwright = "schemathesis==4.32.5", "playwright-core@1.66.1"

// outputDir returns the directory for screenshots, or skips the test. Tests that call it run in parallel, so that their
// downloads overlap.
func outputDir(t *testing.T) string {
	testsize.Require(t, testsize.CI, "runs external tools")
	t.Parallel()
	return process.OutputDir(t, "web")
}

func run(t *testing.T, cmd *exec.Cmd) string {
	t.Helper()
	r := process.RunCommand(t, 10*time.Minute, cmd)
	if r.Code != 0 {
		t.Fatalf("%s: exit code %d\n%s%s", cmd, r.Code, r.Stdout, r.Stderr)
	}
	return r.Stdout
}

func TestTools_ReadmeWithKcat(t *testing.T) {
	outputDir(t)
	cluster, callers := start(t, 1, "")
	callers[0].createTopic("orders", 3)
	local := strings.NewReplacer("127.0.0.1:9092", cluster.Bootstrap(),
		"bin/highwater produce", cluster.Binary+" produce -b "+cluster.Bootstrap())
	shell := func(line string) string { return run(t, exec.Command("sh", "-c", local.Replace(line)+" 2>&1")) }
	readme := string(target.Value(os.ReadFile("../../../README.md")))
	for _, example := range regexp.MustCompile(`(?m)^\$ ((?:echo|kcat) .*)\n(.*\n)`).FindAllStringSubmatch(readme, -1) {
		if got := shell(example[1]); got != example[2] {
			t.Errorf("%s printed %q, want %q", example[1], got, example[2])
		}
	}
	shell("echo alice:hi | kcat -b 127.0.0.1:9092 -P -t orders -K: -H a=b -X partitioner=murmur2")
	callers[0].want(200, `"key":"alice","value":"aGk=","headers":{"a":"b"}`,
		"GET /topics/orders/messages?partition=0&offset=0")
	callers[0].want(200, "", `POST /topics/orders/messages {"messages":[{"key":"alice","value":"Ynll"}]}`)
	if got, want := shell("kcat -b 127.0.0.1:9092 -C -t orders -p 0 -o -1 -e -q"), "bye\n"; got != want {
		t.Errorf("kcat printed %q for the record written over HTTP, want %q", got, want)
	}
}

func TestTools_Schemathesis(t *testing.T) {
	outputDir(t)
	dir := cache.Dir(t, "schemathesis", []byte(schemathesis), func(dir string) {
		cache.Run(t, ".", "python3", "-m", "venv", dir)
		cache.Run(t, ".", dir+"/bin/pip", "install", "--no-compile", schemathesis)
	})
	_, callers := start(t, 1, "")
	c, phases := callers[0], "examples,coverage"
	if testsize.AtLeast(testsize.Nightly) {
		phases += ",fuzzing"
	}
	c.createTopic("orders", 3)
	c.want(200, "", `POST /topics/orders/messages {"messages":[{"partition":0,"value":""}]}`)
	config := writeFile(t, "[parameters]\ntopic = \"orders\"\nwait_ms = 1\nduration_ms = 1\n")
	cmd := exec.Command(dir+"/bin/schemathesis", "--config-file", config, "run", c.url+"/openapi.json",
		"--max-examples", "100", "--seed", "1", "--phases", phases, "--request-timeout", "60",
		"--suppress-health-check", "too_slow", "--checks",
		"not_a_server_error,status_code_conformance,content_type_conformance,response_schema_conformance")
	cmd.Dir = t.TempDir()
	t.Log(run(t, cmd))
}

// startTraffic writes to three topics, with one heavy key in orders, and reads two of them in groups. The
// share group rejects a few records.
func startTraffic(t *testing.T, cluster *target.Cluster) {
	ctx, producer := t.Context(), cluster.Client(t)
	write := func(topic, key string, n int) {
		for range n {
			producer.Produce(context.Background(), &kgo.Record{
				Topic: topic, Key: []byte(key), Headers: []kgo.RecordHeader{{Key: "source", Value: []byte("shop")}},
				Value: fmt.Appendf(nil, `{"id":%d,"customer":%q,"cents":%d}`, rand.Int32(), key, rand.IntN(50_000)),
			}, nil)
		}
	}
	go func() {
		for i := 0.0; ctx.Err() == nil; i++ {
			write("orders", "acme", int(60+25*math.Sin(i/12)))
			for range 10 {
				key := fmt.Sprint("customer-", rand.IntN(500))
				write("orders", key, 4)
				write("payments", key, 3)
				write("page-views", key, 12)
			}
			time.Sleep(250 * time.Millisecond)
		}
	}()
	consumer := cluster.Client(t, kgo.ConsumerGroup("fulfilment"), kgo.ConsumeTopics("orders", "payments"))
	go func() {
		for ctx.Err() == nil {
			consumer.PollFetches(ctx)
		}
	}()
	worker := cluster.Client(t, kgo.ShareGroup("receipts"), kgo.ConsumeTopics("payments"))
	go func() {
		for rejected := 0; ctx.Err() == nil; {
			if records := worker.PollFetches(ctx).Records(); len(records) > 0 && rejected < 8 {
				worker.MarkAcks(kgo.AckReject, records[0])
				rejected++
			}
		}
	}()
}

// fillPages creates what the console cannot create itself.
func fillPages(t *testing.T, cluster *target.Cluster) {
	cluster.CreateTopic(t, "customers", 3, "cleanup.policy=compact")
	cluster.CreateTopic(t, "dlq.payments", 1, "errors.deadletterqueue.group.enable=true")
	cluster.Run(t, 0, "group config receipts errors.deadletterqueue.topic.name=dlq.payments "+
		"errors.deadletterqueue.copy.record.enable=true")
	cluster.Run(t, 0, "backup create --to file://"+t.TempDir())
	createTieredTopic(t, cluster, "audit-log", 2)
	openTransaction(t, cluster, "billing-1", "audit-log")
	openTransaction(t, cluster, "billing-2", "audit-log")
	cluster.Client(t, kgo.ConsumerGroup("no-commits"), kgo.ConsumeTopics("orders"), kgo.DisableAutoCommit())
	cluster.Run(t, 0, "cluster config set log.retention.ms=864000000 --broker 2")
	// A move of this topic lasts until it is cancelled.
	target.Value(cluster.Admin(t).CreateTopic(t.Context(), 1, 1,
		map[string]*string{"follower.replication.throttled.replicas": new("*")}, "archive"))
	target.Value(cluster.Admin(t).AlterBrokerConfigs(t.Context(),
		[]kadm.AlterConfig{{Name: "follower.replication.throttled.rate", Value: new("1000")}}))
	cl := cluster.Client(t, kgo.ProducerBatchCompression(kgo.NoCompression()))
	for range 20 {
		target.Must(t, cl.ProduceSync(t.Context(), &kgo.Record{Topic: "archive", Value: make([]byte, 500_000)},
			&kgo.Record{Topic: "customers", Key: []byte("acme"), Value: []byte("{}")}).FirstErr())
	}
}

// drive runs a script of testdata in Chromium.
func drive(t *testing.T, script, out string, args ...string) {
	dir := cache.Dir(t, "playwright", []byte(playwright), func(dir string) {
		cache.Run(t, dir, "npm", "install", "--prefix", dir, "--ignore-scripts", "--no-audit", playwright)
	})
	cmd := exec.Command("node",
		append([]string{"testdata/" + script, target.Value(exec.LookPath("chromium")), out}, args...)...)
	cmd.Env = append(os.Environ(), "NODE_PATH="+dir+"/node_modules")
	t.Log(run(t, cmd))
}

func TestTools_Console(t *testing.T) {
	out := outputDir(t)
	_, secure := startSecure(t)
	cluster, callers := start(t, 3, tieringProperties(t)+`group.lag.interval.ms=1000
group.initial.rebalance.delay.ms=0
authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
super.users=User:ANONYMOUS`)
	for _, topic := range []string{"orders", "payments", "page-views"} {
		callers[0].createTopic(topic, 6)
	}
	fillPages(t, cluster)
	startTraffic(t, cluster)
	canary := process.Command(t.Context(), highwater, "canary", "--http", "off", "-b", cluster.Bootstrap())
	target.Must(t, canary.Start())
	t.Cleanup(func() { canary.Wait() })
	copied, mirrorCallers := start(t, 1, "")
	mirrorCallers[0].createTopic("orders", 1) // so that the mirror has a problem to show
	process.Run(t, time.Minute, highwater, "mirror", "create", "east", "--source", cluster.Bootstrap(),
		"--topics", "orders|payments", "-b", copied.Bootstrap())
	drive(t, "console.cjs", out, callers[0].url, secure.url, strconv.Itoa(cluster.Nodes[2].PID()), mirrorCallers[0].url)
}

func TestTools_ConsoleLeavesNothingOut(t *testing.T) {
	out := outputDir(t)
	_, secure := startSecure(t)
	files := target.NewCertificates(t, 1)
	_, encrypted := start(t, 1, strings.ReplaceAll(strings.Join(files.Properties, "\n"), "{id}", "1")+
		"\nsasl.enabled.mechanisms=PLAIN\nsasl.bootstrap.password.file="+writeFile(t, "secret"),
		"--listen", "SASL_SSL://{address}", "--http", "https://127.0.0.1:0")
	cluster, callers := start(t, 3, "")
	drive(t, "complete.cjs", out, callers[0].url, secure.url, "https"+strings.TrimPrefix(encrypted[0].url, "http"),
		strconv.Itoa(cluster.Nodes[2].PID()))
}
