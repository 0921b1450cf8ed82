package interop

import (
	"context"
	"encoding/json"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/core/coretest/testsize"
	"github.com/highwater-log/highwater/server/systest/harness/cache"
	"github.com/highwater-log/highwater/server/systest/harness/kafka"
	"github.com/highwater-log/highwater/server/systest/harness/process"
	"github.com/highwater-log/highwater/server/systest/harness/target"
)

// pipeline checks an application that must copy the numbers 0, 1, ... to the scenario's topic exactly once.
type pipeline struct {
	*env
	// feed gives the application the numbers from first to last.
	feed   func(first, last int)
	reader *kgo.Client
	fed    int
	seen   map[string]bool
}

func newPipeline(t *testing.T, name string) *pipeline {
	testsize.Require(t, testsize.Nightly, "kills brokers under a large application")
	cluster := startCluster(t, 3, "offsets.topic.num.partitions=3", "transaction.state.log.num.partitions=3")
	p := &pipeline{env: newEnv(t, cluster, name), seen: map[string]bool{}}
	p.createTopic()
	p.reader = cluster.Client(t, kgo.ConsumeTopics(p.topic), kgo.FetchIsolationLevel(kgo.ReadCommitted()),
		kgo.MetadataMinAge(100*time.Millisecond))
	return p
}

// readOutput reads committed records for 100 ms.
func (p *pipeline) readOutput() {
	ctx, cancel := context.WithTimeout(p.Context(), 100*time.Millisecond)
	defer cancel()
	for ctx.Err() == nil {
		for _, r := range p.reader.PollFetches(ctx).Records() {
			if p.seen[string(r.Value)] {
				p.Fatalf("%s appears again at offset %d of partition %d", r.Value, r.Offset, r.Partition)
			}
			p.seen[string(r.Value)] = true
		}
	}
}

// awaitProgress keeps feeding the application until it has copied as many numbers as it had been fed, and 200 more.
func (p *pipeline) awaitProgress(after string) {
	p.Helper()
	begun, want := time.Now(), p.fed+200
	p.await(func() error {
		p.feed(p.fed, p.fed+19)
		p.fed += 20
		p.readOutput()
		return target.Expect(len(p.seen) >= want, "%d of %d numbers were copied after %s", len(p.seen), want, after)
	})
	p.Logf("progress after %s: %.1f s", after, time.Since(begun).Seconds())
}

// killBrokers kills and restarts each broker in turn, while numbers are in flight.
func (p *pipeline) killBrokers() {
	for i, node := range p.cluster.Nodes {
		node.Kill(p)
		p.awaitProgress(fmt.Sprint("killing broker ", i+1))
		node.Start(p)
		p.await(func() error {
			topics, err := p.admin.ListTopicsWithInternal(p.Context())
			for _, topic := range topics {
				for _, partition := range topic.Partitions {
					if len(partition.ISR) < len(partition.Replicas) {
						return fmt.Errorf("topic %s has the ISR %v", topic.Topic, partition.ISR)
					}
				}
			}
			return err
		})
	}
}

// verify waits for every number, and for the end of every transaction in the output.
func (p *pipeline) verify() {
	p.await(func() error {
		p.readOutput()
		for i := range p.fed {
			if !p.seen[strconv.Itoa(i)] {
				return fmt.Errorf("%d is missing", i)
			}
		}
		stable, err := p.admin.ListCommittedOffsets(p.Context(), p.topic)
		for partition, end := range p.endOffsets()[p.topic] {
			if stable[p.topic][partition].Offset != end.Offset {
				return fmt.Errorf("partition %d has an open transaction: %w", partition, err)
			}
		}
		return nil
	})
	for range 20 { // a duplicate could follow the last number
		p.readOutput()
	}
	if len(p.seen) != p.fed {
		p.Fatalf("the output has %d different values, want %d", len(p.seen), p.fed)
	}
	p.Logf("%d numbers were copied exactly once", p.fed)
}

// mavenProject copies a directory of testdata to the cache, adds the dependencies of its pom.xml, and compiles the
// sources. It returns the copy.
func mavenProject(e *env, name string, sources ...string) string {
	return cache.Dir(e, name, contents(e, "testdata/"+name+"/*"), func(dir string) {
		target.Must(e, os.CopyFS(dir, os.DirFS("testdata/"+name)))
		cache.Run(e, dir, "mvn", "-q", "-B", "dependency:copy-dependencies", "-DoutputDirectory="+dir)
		if len(sources) > 0 {
			cache.Run(e, dir, "javac", append([]string{"-proc:none", "-cp", dir + "/*"}, sources...)...)
		}
	})
}

func TestNightly_FlinkExactlyOnce(t *testing.T) {
	p := newPipeline(t, "flink")
	input := newEnv(t, p.cluster, "flink input")
	input.createTopic()
	p.feed = func(first, last int) {
		var lines []string
		for i := first; i <= last; i++ {
			lines = append(lines, fmt.Sprint(i, " ", i))
		}
		input.produce(lines)
	}
	dir := mavenProject(p.env, "flink", "Copy.java")
	p.start(exec.Command("java", "-cp", dir+":"+dir+"/*", "-Xmx1G", "-Djava.io.tmpdir="+t.TempDir(),
		"-Dorg.slf4j.simpleLogger.defaultLogLevel=warn", "Copy", p.cluster.Bootstrap(), input.topic, p.topic))
	p.awaitProgress("the start")
	p.killBrokers()
	p.verify()
}

func TestNightly_DebeziumExactlyOnce(t *testing.T) {
	p := newPipeline(t, "debezium")
	host, port := startPostgres(p.env)
	sql := func(statement string) *exec.Cmd {
		return exec.Command("psql", "-X", "-h", host, "-p", port, "-U", "postgres", "-c", statement)
	}
	p.await(func() error { return sql("create table numbers (n integer primary key)").Run() })
	p.feed = func(first, last int) {
		p.run(sql(fmt.Sprintf("insert into numbers select generate_series(%d, %d)", first, last)))
	}
	p.feed(0, 999) // for the snapshot
	p.fed = 1000

	plugins, rest := t.TempDir(), "http://"+process.FreeAddress(t)
	target.Must(t, os.CopyFS(plugins+"/debezium", os.DirFS(mavenProject(p.env, "debezium"))))
	worker := p.write(append(workerProperties(p.env, rest), "plugin.path="+plugins,
		"exactly.once.source.support=enabled", "offset.storage.partitions=3", "status.storage.partitions=1")...)
	p.start(kafka.Java(t, "org.apache.kafka.connect.cli.ConnectDistributed", worker))
	const transforms = "org.apache.kafka.connect.transforms."
	connector := target.Value(json.Marshal(map[string]string{
		"connector.class": "io.debezium.connector.postgresql.PostgresConnector", "plugin.name": "pgoutput",
		"database.hostname": host, "database.port": port, "database.user": "postgres", "database.dbname": "postgres",
		"topic.prefix": "postgres", "exactly.once.support": "required",
		// The transforms reduce a change event to its number.
		"transforms":          "row,number,route",
		"transforms.row.type": transforms + "ExtractField$Value", "transforms.row.field": "after",
		"transforms.number.type": transforms + "ExtractField$Value", "transforms.number.field": "n",
		"transforms.route.type": transforms + "RegexRouter", "transforms.route.regex": ".*",
		"transforms.route.replacement": p.topic,
	}))
	p.awaitHTTP("PUT", rest+"/connectors/numbers/config", string(connector), `"numbers"`)
	p.awaitProgress("the start")
	p.killBrokers()
	p.awaitHTTP("POST", rest+"/connectors/numbers/restart?includeTasks=true", "", "")
	p.awaitProgress("restarting the connector from its stored offset")
	p.verify()
}

// startPostgres starts a server with logical replication, in which the user postgres needs no password.
func startPostgres(e *env) (host, port string) {
	found := target.Value(filepath.Glob("/usr/lib/postgresql/*/bin/initdb")) // Debian keeps it out of PATH
	if path, err := exec.LookPath("initdb"); err == nil {
		found = append(found, path)
	}
	if len(found) == 0 {
		e.Skip("needs a PostgreSQL server, such as Debian's package postgresql")
	}
	bin, data := filepath.Dir(found[len(found)-1]), e.TempDir()
	attributes := &syscall.SysProcAttr{}
	if os.Geteuid() == 0 { // PostgreSQL refuses to run as root
		const unprivileged = 65534
		attributes.Credential = &syscall.Credential{Uid: unprivileged, Gid: unprivileged}
		target.Must(e, os.Chmod(filepath.Dir(data), 0o755))
		target.Must(e, os.Chown(data, unprivileged, unprivileged))
	}
	command := func(name string, args ...string) *exec.Cmd {
		cmd := exec.Command(filepath.Join(bin, name), append(args, "-D", data)...)
		cmd.Dir, cmd.SysProcAttr = data, attributes
		return cmd
	}
	e.run(command("initdb", "--no-sync", "--auth=trust", "--username=postgres", "--encoding=UTF8", "--locale=C"))
	host, port, err := net.SplitHostPort(process.FreeAddress(e))
	target.Must(e, err)
	server := e.start(command("postgres", "-h", host, "-p", port, "-k", "", "-F", "-c", "wal_level=logical"))
	e.Cleanup(func() { // unlike SIGKILL, this ends the server's children and frees its shared memory
		if server.cmd.Process.Signal(syscall.SIGQUIT) == nil {
			<-server.exited
		}
	})
	return host, port
}
