package soak

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/highwater-log/highwater/server/systest/harness/process"
	"github.com/highwater-log/highwater/server/systest/harness/s3"
	"github.com/highwater-log/highwater/server/systest/harness/target"
	"github.com/highwater-log/highwater/server/systest/torture"
)

const (
	members      = 5
	replicas     = 3
	shards       = "4"
	memoryBudget = 512 << 20 // the least that four shards accept
	password     = "soak-secret"
	clock        = "15:04:05.000"
)

// commonProperties apply to both clusters. Periodic work runs often, so that a run sees many cycles of it.
const commonProperties = `
offsets.topic.num.partitions=4
offsets.topic.segment.bytes=1048576
transaction.state.log.num.partitions=4
transaction.state.log.segment.bytes=1048576
log.cleaner.backoff.ms=5000
log.retention.check.interval.ms=5000
topic.trash.retention.ms=20000
log.scrub.period.ms=600000
producer.id.expiration.ms=600000
producer.id.expiration.check.interval.ms=30000
`

const sourceProperties = `
listener.security.protocol.map=CONTROLLER:SSL
connections.max.reauth.ms=120000
authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
super.users=User:admin
auto.create.topics.enable=false
remote.log.manager.task.interval.ms=2000
group.lag.interval.ms=10000
group.initial.rebalance.delay.ms=0
group.consumer.heartbeat.interval.ms=1000
group.consumer.min.heartbeat.interval.ms=1000
group.consumer.session.timeout.ms=10000
group.consumer.min.session.timeout.ms=10000
group.share.heartbeat.interval.ms=1000
group.share.session.timeout.ms=10000
group.share.record.lock.duration.ms=10000
`

// cluster is the processes of a run.
type cluster struct {
	*testing.T
	ctx  context.Context // ends at the first failure
	fail func(error)
	dir  string

	brokers []*broker // the source cluster
	mirror  *broker   // the target cluster
	network *torture.Network
	store   *s3.Server
	tls     *tls.Config
	ca      string // path of the authority's certificate
	admin   *kgo.Client
	http    *http.Client
}

type broker struct {
	*process.Broker
	name      string
	url       string   // of the HTTP listener
	plaintext string   // address of a listener for the anonymous user
	flags     []string // with which a command reaches the broker's cluster
	checked   int      // bytes of Output that checkOutput has seen
}

func startCluster(t *testing.T, dir string) *cluster {
	c := &cluster{T: t, dir: dir, network: torture.NewNetwork(t), store: s3.New(t, s3.MinIO)}
	ctx, cancel := context.WithCancelCause(t.Context())
	c.ctx, c.fail = ctx, func(err error) {
		if ctx.Err() == nil {
			report("FAILED at %s: %v", time.Now().Format(clock), err)
		}
		cancel(err)
	}
	files := target.NewCertificates(t, members)
	c.tls, c.ca = files.Client, files.CA
	c.tls.ServerName = "localhost"
	c.http = &http.Client{Transport: &http.Transport{TLSClientConfig: c.tls.Clone()}}
	common, secret := fmt.Sprint(commonProperties, "memory.max.bytes=", memoryBudget), c.writeFile("password", password)
	var data []string
	for id := 1; id <= members; id++ {
		c.writeFile(fmt.Sprint("server.properties.", id), common, sourceProperties,
			strings.ReplaceAll(strings.Join(files.Properties, "\n"), "{id}", fmt.Sprint(id)),
			"sasl.bootstrap.password.file="+secret,
			"remote.storage.url=s3://"+s3.Bucket, "remote.storage.s3.endpoint="+c.store.Endpoint())
		data = append(data, fmt.Sprintf("%[1]s/data/%[2]da,%[1]s/data/%[2]db", dir, id))
	}
	ownAddress := func() string { // the brokers get the same arguments, so they differ in the host
		_, port, _ := net.SplitHostPort(process.FreeAddress(t))
		return "127.0.0.{id}:" + port
	}
	url, plaintext := "https://"+ownAddress(), ownAddress()
	var addresses []string
	for i, b := range process.Cluster(t, highwater, data, c.network.Route, "--shards", shards, "--http", url,
		"--listen", "SASL_SSL://{address},PLAINTEXT://"+plaintext, "--config", dir+"/server.properties.{id}") {
		own := strings.NewReplacer("{id}", fmt.Sprint(i+1)).Replace
		c.brokers = append(c.brokers,
			&broker{Broker: b, name: own("broker-{id}"), url: own(url), plaintext: own(plaintext)})
		addresses = append(addresses, b.Address)
	}
	for _, b := range c.brokers {
		b.flags = []string{"-b", strings.Join(addresses, ","), "--command-config", c.clientConfig("admin")}
	}
	web := process.FreeAddress(t)
	c.mirror = &broker{name: "mirror", url: "http://" + web, Broker: process.New(t, highwater, dir+"/data/mirror",
		"--shards", "1", "--http", web, "--config", c.writeFile("mirror.properties", common))}
	c.mirror.flags = []string{"-b", c.mirror.Address}
	c.mirror.Start(t)
	t.Cleanup(func() {
		for _, b := range c.all() {
			c.checkOutput(b) // saves the rest of the log
		}
	})

	c.admin = c.connect("admin")
	t.Cleanup(c.admin.Close)
	c.awaitHealthy()
	for _, command := range []string{
		"user set app --password-file " + secret,
		"user set web --password-file " + secret,
		"acl add --user app --operation all --topic * --group * --transactional-id *",
		"acl add --user web --operation all --topic web --group web",
		"acl add --user ANONYMOUS --operation all --prefixed --topic churn-",
		"quota set --default-user producer_byte_rate=50MB request_percentage=200",
	} {
		c.run(c.brokers[0], "%s", command)
	}
	return c
}

func (c *cluster) all() []*broker { return append(slices.Clone(c.brokers), c.mirror) }

// abortOn stops the workloads and ends the test if err is not nil. If a workload has failed, it reports that
// failure, which is the cause.
func (c *cluster) abortOn(err error) {
	c.Helper()
	if err != nil {
		c.fail(err)
		c.Fatal(context.Cause(c.ctx))
	}
}

func (c *cluster) await(check func() error) {
	c.Helper()
	c.abortOn(target.Retry(c.ctx, timeout, check))
}

func (c *cluster) writeFile(name string, lines ...string) string {
	path := filepath.Join(c.dir, name)
	c.abortOn(os.WriteFile(path, []byte(strings.Join(lines, "\n")), 0o600))
	return path
}

func (c *cluster) clientConfig(user string) string {
	return c.writeFile(user+".properties", "security.protocol=SASL_SSL", "ssl.truststore.location="+c.ca,
		"sasl.username="+user, "sasl.password="+password)
}

// options returns the options of a user's client of the source cluster.
func (c *cluster) options(user string, more ...kgo.Opt) []kgo.Opt {
	return append([]kgo.Opt{
		kgo.SeedBrokers(c.brokers[0].Address, c.brokers[1].Address, c.brokers[2].Address), kgo.WithContext(c.ctx),
		kgo.DialTLSConfig(c.tls), kgo.SASL(scram.Auth{User: user, Pass: password}.AsSha256Mechanism()),
		kgo.AlwaysRetryEOF(), kgo.MetadataMinAge(250 * time.Millisecond), kgo.RequestTimeoutOverhead(5 * time.Second),
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.UnknownTopicRetries(-1),
		kgo.ProduceRequestTimeout(5 * time.Second), kgo.StopProducerOnDataLossDetected(),
		kgo.FetchMaxWait(time.Second), kgo.SessionTimeout(10 * time.Second), kgo.HeartbeatInterval(time.Second),
		kgo.ConsumeStartOffset(kgo.NewOffset().AtStart()), kgo.ConsumeResetOffset(kgo.NoResetOffset()),
	}, more...)
}

// connect returns a client of the source cluster, which the caller closes.
func (c *cluster) connect(user string, more ...kgo.Opt) *kgo.Client {
	cl, err := kgo.NewClient(c.options(user, more...)...)
	if err != nil {
		panic(err) // the options are invalid
	}
	return cl
}

// try runs a command against the cluster of b, and returns its output.
func (c *cluster) try(b *broker, format string, args ...any) (string, error) {
	return c.command(append(strings.Fields(fmt.Sprintf(format, args...)), b.flags...)...)
}

func (c *cluster) run(b *broker, format string, args ...any) string {
	c.Helper()
	out, err := c.try(b, format, args...)
	c.abortOn(err)
	return out
}

func (c *cluster) command(args ...string) (string, error) {
	r := process.Run(c, 5*timeout, highwater, args...)
	if r.Code != 0 {
		return "", fmt.Errorf("%s: exit code %d\n%s%s", args, r.Code, r.Stdout, r.Stderr)
	}
	return strings.TrimSpace(r.Stdout), nil
}

// createTopic takes configs as KEY=VALUE, separated by spaces.
func (c *cluster) createTopic(name, format string, args ...any) {
	configs := map[string]*string{}
	for entry := range strings.FieldsSeq(fmt.Sprintf(format, args...)) {
		key, value, _ := strings.Cut(entry, "=")
		configs[key] = &value
	}
	_, err := kadm.NewClient(c.admin).CreateTopic(c.ctx, partitions, replicas, configs, name)
	c.abortOn(err)
	c.awaitHealthy()
}

// awaitHealthy waits until all replicas and voters are in sync, and tiered storage works.
func (c *cluster) awaitHealthy() {
	c.Helper()
	c.await(func() error {
		c.checkProcesses()
		for _, b := range c.all() {
			if !strings.Contains(b.Output(), ": listening on ") {
				return fmt.Errorf("%s has not started", b.name)
			}
		}
		_, err := c.try(c.brokers[0], "cluster status")
		return err
	})
}

// checkProcesses ends the test if a broker has exited or has exceeded its budget, and checks its output.
func (c *cluster) checkProcesses() {
	c.Helper()
	for _, b := range c.all() {
		c.abortOn(c.checkOutput(b))
		if b.Exited() {
			c.abortOn(fmt.Errorf("%s has exited", b.name))
		}
		if _, peak := process.Memory(c, b.PID()); peak > memoryBudget {
			c.abortOn(fmt.Errorf("%s has used %d MiB, but its budget is %d MiB", b.name, peak>>20, memoryBudget>>20))
		}
	}
}

var (
	errorLine = regexp.MustCompile(`(?m)^(panic: |fatal error: |.* level=ERROR ).*$`)
	// An object store that was killed first does not respond, and then refuses requests while it starts.
	expectedLine = regexp.MustCompile(
		`partitions have no leader|tiered storage is failing.*(no response from|XMinioServerNotInitialized)`)
)

// checkOutput appends a broker's new output to its log file. A logged error that no fault explains fails the test, but
// the run continues, because it may show what the error leads to.
func (c *cluster) checkOutput(b *broker) error {
	text := b.Output()[b.checked:]
	text = text[:strings.LastIndexByte(text, '\n')+1]
	b.checked += len(text)
	log, err := os.OpenFile(filepath.Join(c.dir, b.name+".log"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	defer log.Close()
	log.WriteString(text)
	for _, line := range errorLine.FindAllString(text, -1) {
		if !expectedLine.MatchString(line) {
			c.Errorf("%s has logged: %s", b.name, line)
		}
	}
	return nil
}

// launch restarts a stopped broker. It does not wait, because another fault may keep the broker from becoming ready.
func (c *cluster) launch(b *broker) {
	c.abortOn(c.checkOutput(b))
	b.checked = 0
	b.Launch(c)
}

// stopAndVerify stops all processes, and verifies the brokers' files.
func (c *cluster) stopAndVerify() {
	c.checkProcesses()
	var log string // A change is logged by the broker that has received it, which may have restarted since.
	for _, b := range c.brokers {
		log += string(target.Value(os.ReadFile(filepath.Join(c.dir, b.name+".log"))))
	}
	if !strings.Contains(log, "audit: denied") || !strings.Contains(log, "audit: change") {
		c.Error("the brokers' audit logs lack denials or changes")
	}
	for _, b := range c.all() {
		b.Stop(c)
		c.abortOn(c.checkOutput(b))
		for dir := range strings.SplitSeq(b.Data, ",") {
			out, err := c.command("log", "verify", dir)
			c.abortOn(err)
			report("log verify %s: %s", filepath.Base(dir), out[strings.LastIndexByte(out, '\n')+1:])
		}
	}
	c.store.Kill()
	c.Cleanup(func() {
		if !c.Failed() {
			os.RemoveAll(filepath.Join(c.dir, "data"))
		}
	})
}
