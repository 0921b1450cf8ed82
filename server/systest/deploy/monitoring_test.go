package deploy

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/core/coretest/testsize"
	"github.com/highwater-log/highwater/server/systest/harness/device"
	"github.com/highwater-log/highwater/server/systest/harness/process"
	"github.com/highwater-log/highwater/server/systest/harness/prometheus"
	"github.com/highwater-log/highwater/server/systest/harness/target"
)

// newBroker returns an unstarted broker with the given properties, and its HTTP address.
func newBroker(t *testing.T, dir string, properties ...string) (*process.Broker, string) {
	t.Helper()
	file, http := filepath.Join(t.TempDir(), "server.properties"), process.FreeAddress(t)
	properties = append(properties, "group.lag.interval.ms=1000", "offsets.topic.num.partitions=3",
		"group.initial.rebalance.delay.ms=0", "journal.bytes=64MiB", "num.shards=1", "health.check.interval.ms=1000")
	target.Must(t, os.WriteFile(file, []byte(strings.Join(properties, "\n")), 0o600))
	return process.New(t, highwater, filepath.Join(dir, "data"), "--config", file, "--http", http), http
}

// produce sends one record from a new producer.
func produce(t *testing.T, b *process.Broker, r *kgo.Record, timeout time.Duration) error {
	t.Helper()
	client, err := kgo.NewClient(kgo.SeedBrokers(b.Address), kgo.AllowAutoTopicCreation(),
		kgo.ProducerBatchCompression(kgo.NoCompression()))
	target.Must(t, err)
	defer client.Close()
	ctx, cancel := context.WithTimeout(t.Context(), timeout)
	defer cancel()
	context.AfterFunc(ctx, client.Close) // an idempotent producer would keep retrying
	return client.ProduceSync(ctx, r).FirstErr()
}

// checkDashboard waits until every panel has data.
func checkDashboard(t *testing.T, p *prometheus.Server, b *process.Broker) {
	t.Helper()
	var dashboard struct {
		Panels []struct{ Targets []struct{ Expr string } }
	}
	target.Must(t, json.Unmarshal([]byte(shipped(t, "monitoring/dashboard.json")), &dashboard))
	target.Must(t, produce(t, b, &kgo.Record{Topic: "strict"}, timeout))
	run(t, highwater, "consume", "strict", "-g", "g", "-n", "1", "-b", b.Address)
	variables := strings.NewReplacer("$job", "highwater", "$instance", ".*", "$__rate_interval", "5m")
	queries := 0
	for _, panel := range dashboard.Panels {
		for _, target := range panel.Targets {
			awaitData(t, p, variables.Replace(target.Expr))
			queries++
		}
	}
	if queries < 20 {
		t.Errorf("found %d queries, want at least 20", queries)
	}
}

func TestMonitoring_Cluster(t *testing.T) {
	t.Parallel()
	var voters, targets []string
	var brokers []*process.Broker
	for i := range 3 {
		voters = append(voters, fmt.Sprintf("%d@%s", i+1, process.FreeAddress(t)))
	}
	for i := range 3 {
		b, http := newBroker(t, t.TempDir(), "node.id="+strconv.Itoa(i+1),
			"controller.quorum.voters="+strings.Join(voters, ","))
		b.Launch(t)
		brokers, targets = append(brokers, b), append(targets, http)
	}
	p, first := prometheus.StartShipped(t, targets...), brokers[0]
	awaitData(t, p, "sum(highwater_ready) == 3")
	run(t, highwater, "topic", "create", "single", "-p", "3", "-r", "1", "-b", first.Address)
	run(t, highwater, "topic", "create", "strict", "--config", "min.insync.replicas=3", "-b", first.Address)
	process.Run(t, timeout, highwater, "topic", "create", "strict", "-b", first.Address) // for the panel of errors
	checkDashboard(t, p, first)
	var healingMetrics []string // absent while there is nothing to heal
	for _, name := range regexp.MustCompile(`highwater_\w+`).FindAllString(shipped(t, "monitoring/alerts.yml"), -1) {
		switch {
		case strings.HasPrefix(name, "highwater_mirror_"), strings.HasPrefix(name, "highwater_backup_"):
			// These need a mirror or a backup; see server/systest/mirror and server/systest/backup.
		case name == "highwater_broker_degraded": // This needs a fault that lasts; server/metrics tests it.
		case strings.HasPrefix(name, "highwater_healing_"):
			healingMetrics = append(healingMetrics, name)
		default:
			awaitData(t, p, name)
		}
	}
	run(t, highwater, "cluster", "maintenance", "start", "-b", first.Address)
	awaitAlerts(t, p)

	brokers[2].Kill(t)
	awaitAlerts(t, p, "BrokerDown", "PartitionsWithoutLeader", "PartitionsUnderMinISR", "PartitionsUnderReplicated",
		"BrokerFenced", "VoterLagging", "QuorumWithoutSpare")
	for _, name := range healingMetrics {
		awaitData(t, p, name)
	}
	brokers[2].Start(t)
	awaitAlerts(t, p)

	// Broker 3 returns with voter addresses that lead nowhere.
	brokers[2].Kill(t)
	lost := process.New(t, highwater, filepath.Join(t.TempDir(), "data"), "--node-id", "3", "--http", targets[2],
		"--shards", "1", "--quorum", "1@"+process.FreeAddress(t))
	lost.Launch(t)
	awaitAlerts(t, p, "BrokerNotReady", "ControllerUnreachable", "PartitionsWithoutLeader", "PartitionsUnderMinISR",
		"PartitionsUnderReplicated")
	first.Kill(t)
	brokers[1].Kill(t)
	awaitAlerts(t, p, "BrokerDown", "BrokerNotReady", "NoController")
}

func TestMonitoring_Clients(t *testing.T) {
	t.Parallel()
	b, http := newBroker(t, t.TempDir(), "group.lag.max.series=1", "max.producer.ids.per.partition=2")
	b.Start(t)
	p := prometheus.StartShipped(t, http)
	awaitData(t, p, "highwater_ready == 1")
	for range 2 {
		target.Must(t, produce(t, b, &kgo.Record{Topic: "t", Timestamp: time.Now().Add(-time.Hour)}, timeout))
	}
	awaitAlerts(t, p)
	run(t, highwater, "consume", "t", "-g", "a", "-n", "1", "-b", b.Address)
	awaitAlerts(t, p, "GroupLagging")
	run(t, highwater, "consume", "t", "-g", "b", "-n", "1", "-b", b.Address)
	awaitAlerts(t, p, "GroupLagging", "GroupLagUnknown")
	if produce(t, b, &kgo.Record{Topic: "t"}, 3*time.Second) == nil {
		t.Fatal("a third producer was accepted")
	}
	awaitAlerts(t, p, "GroupLagging", "GroupLagUnknown", "ProducersRejected")
}

// The shipped configuration gets the series with names once its commented login is in use.
func TestMonitoring_Password(t *testing.T) {
	t.Parallel()
	password := filepath.Join(t.TempDir(), "metrics.password")
	target.Must(t, os.WriteFile(password, []byte("secret\n"), 0o600))
	b, http := newBroker(t, t.TempDir(), "http.metrics.password.file="+password)
	b.Start(t)
	target.Must(t, produce(t, b, &kgo.Record{Topic: "t"}, timeout))
	awaitAlerts(t, prometheus.StartShipped(t, http), "MetricsRestricted")

	config := strings.NewReplacer("#basic_auth", "basic_auth", "metrics.password", password).
		Replace(shipped(t, "monitoring/prometheus.yml"))
	p := prometheus.Start(t, config, shipped(t, "monitoring/alerts.yml"), http)
	awaitData(t, p, `highwater_topic_produced_records_total{topic="t"}`)
	awaitAlerts(t, p)
}

func TestMonitoring_Corruption(t *testing.T) {
	t.Parallel()
	b, http := newBroker(t, t.TempDir(), "log.scrub.period.ms=300")
	p := prometheus.StartShipped(t, http)
	b.Start(t)
	target.Must(t, produce(t, b, &kgo.Record{Topic: "t", Value: make([]byte, 512<<10)}, timeout))
	b.Stop(t)
	segments, _ := filepath.Glob(filepath.Join(b.Data, "shard-0", "topics", "*", "*.log"))
	if len(segments) != 1 {
		t.Fatalf("got segments %q, want one", segments)
	}
	segment, err := os.ReadFile(segments[0])
	target.Must(t, err)
	segment[len(segment)/2] ^= 1
	target.Must(t, os.WriteFile(segments[0], segment, 0o600))
	b.Start(t)
	awaitAlerts(t, p, "CorruptionFound", "PartitionsDamaged")
}

func TestMonitoring_Disk(t *testing.T) {
	testsize.Require(t, testsize.Nightly, "waits for the alerts of disk faults")
	t.Parallel()
	disk := device.New(t, "ext4")
	b, http := newBroker(t, disk.Dir)
	b.Start(t)
	p := prometheus.StartShipped(t, http)
	write := func() { produce(t, b, &kgo.Record{Topic: "t", Value: make([]byte, 512<<10)}, 3*time.Second) }
	awaitData(t, p, "highwater_ready == 1")
	awaitAlerts(t, p)
	target.Must(t, disk.Fill(100<<20))
	awaitAlerts(t, p, "DiskSpaceLow")
	target.Must(t, disk.Exhaust())
	target.Eventually(t, timeout, func() error { write(); return p.HasData("highwater_disk_full == 1") })
	awaitAlerts(t, p, "DiskSpaceLow", "DiskFull", "BrokerNotReady")
	target.Must(t, disk.Free())
	awaitAlerts(t, p)
	disk.LosePower(device.Loss{})
	disk.Release()
	write()
	awaitAlerts(t, p, "DiskFailed", "BrokerNotReady")
}

// The alerts whose causes take too long to provoke are tested on synthetic series. No alert may lack a test.
func TestMonitoring_Rules(t *testing.T) {
	t.Parallel()
	run(t, prometheus.Program(t, "promtool"), "test", "rules", "testdata/alerts_test.yml")
	synthetic, err := os.ReadFile("testdata/alerts_test.yml")
	target.Must(t, err)
	provoked, err := os.ReadFile("monitoring_test.go")
	target.Must(t, err)
	for _, m := range regexp.MustCompile(`alert: Highwater(\w+)`).FindAllStringSubmatch(
		shipped(t, "monitoring/alerts.yml"), -1) {
		if !strings.Contains(string(provoked), strconv.Quote(m[1])) && !strings.Contains(string(synthetic), m[1]) &&
			kindsByAlert()[m[1]] == nil {
			t.Errorf("%s has no test", m[0])
		}
	}
}

// A finding that lasts half an hour fires its own alert and no other, and the alert ends.
func TestMonitoring_RulesOfFindings(t *testing.T) {
	t.Parallel()
	rules := target.Value(filepath.Abs("../../../docs/deploy/monitoring/alerts.yml"))
	var series, alerts strings.Builder
	for alert, kind := range kindsByAlert() { // Each kind has a job of its own.
		fmt.Fprintf(&series, `
      - {series: 'highwater_finding{job=%q,instance="b",finding=%[1]q}', values: 0x4 1x29 0x25}`, kind.ID)
		fmt.Fprintf(&alerts, `
          - {labels: '{alertname="Highwater%s",job=%q}', value: 1}`, alert, kind.ID)
	}
	tests := fmt.Sprintf(`rule_files: [%q]
tests:
  - interval: 1m
    input_series:%s
    promql_expr_test:
      - {expr: ALERTS, eval_time: 4m}
      - expr: count by (alertname, job) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples:%s
      - {expr: ALERTS, eval_time: 55m}
`, rules, &series, &alerts)
	file := filepath.Join(t.TempDir(), "tests.yml")
	target.Must(t, os.WriteFile(file, []byte(tests), 0o600))
	run(t, prometheus.Program(t, "promtool"), "test", "rules", file)
}
