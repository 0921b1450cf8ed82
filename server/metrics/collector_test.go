package metrics

import (
	"bytes"
	"fmt"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/testutil/promlint"

	"github.com/highwater-log/highwater/core/coretest/golden"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/mirror"
	"github.com/highwater-log/highwater/core/replication"
	"github.com/highwater-log/highwater/core/store"
	"github.com/highwater-log/highwater/net/kafka"
	"github.com/highwater-log/highwater/server/diagnostics/finding"
)

// source is a fixed Source.
type source struct {
	counts *Broker
	gauges Gauges
}

func (s source) Counts() *Broker { return s.counts }
func (s source) Gauges() Gauges  { return s.gauges }

// populatedSource returns a two-worker broker with sample data for every metric.
func populatedSource() source {
	b := New(2)
	b.Topics.Limit = 1
	b.Connections.Opened()
	b.Connections.Rejected(RateLimited)
	b.Connections.Closed(SlowReader)
	s := b.Stripe(1)
	s.Received(100)
	s.Sent(50)
	s.Served(kafka.KeyProduce, 3*event.Millisecond, &event.ProduceReply{Partitions: []event.ProducePartitionReply{
		{}, {Code: event.CodeCorruptMessage},
	}})
	b.Stripe(2).Served(kafka.KeyFetch, event.Second, &event.FetchReply{Partitions: []event.FetchPartitionReply{
		{Records: [][]byte{make([]byte, 30)}}, {Code: event.CodeOffsetOutOfRange},
	}})
	b.Stripe(2).Served(kafka.KeyCreateTopics, event.Second, &event.CreateTopicsReply{Topics: []event.CreateTopicReply{
		{Code: event.CodeTopicAlreadyExists},
	}})
	b.PeerStripe().Served(kafka.KeyVote, event.Second, &event.Packet{})
	b.PeerRequestCompleted(event.StatusOK)
	b.PeerRequestCompleted(event.StatusNotFound)
	b.PeerRequestCompleted(event.StatusIOError)
	b.Stripe(3).ServedImmediately(kafka.KeyAPIVersions)
	b.Workers[0].RecordFlush(Journal, 200*event.Microsecond)
	tp := event.TP{Partition: 1}
	n := Snapshot{Turns: 1, Damaged: []replication.DamagedRange{
		{TP: tp, Damage: store.Damage{Kept: true}}, {TP: tp}, {},
	}}
	n.Metadata.Capacity, n.Shard.Records = 1, 7
	n.Shard.Replication = replication.Stats{
		Led: 5, Followed: 4, UnderReplicated: 3, UnderMinISR: 2, Lag: 60, Shrinks: 9, Expansions: 8,
	}
	n.Shard.Replication.CopiedBytes, n.Shard.Replication.Stopped.Total, n.Shard.Replication.Repaired.Total = 80, 1, 2
	n.Shard.Replication.Mismatches.Total, n.Shard.Replication.UncleanTruncations.Total = 3, 4
	n.Healing = &event.HealingStatus{
		Paused: event.HealingNote{Kind: "maintenance"},
		Waits:  []event.HealingNote{{Kind: "paused", Count: 2}, {Kind: "links-slow", Broker: 3}},
	}
	n.Mirrors = &mirror.Stats{
		Mirrors: []mirror.LinkStats{{Name: "m"}}, Topics: []mirror.TopicStats{{Mirror: "m", Topic: "t"}},
	}
	edit := metadata.New(event.UUID{1}).Edit()
	if err := edit.Apply(1, 1, &metadata.BackupRecord{CompletedMs: 1}); err != nil {
		panic(err)
	}
	n.Image = edit.Image()
	b.Workers[0].Publish(&n)
	return source{b, Gauges{
		DiskKnown: true, DiskFree: 5, DiskSize: 9, Ready: true, Connections: 1, Leaderless: 1,
		Findings:           map[*finding.Kind]int{finding.DiskOffline: 1},
		CredentialExpiries: map[string]time.Time{"listener SSL": time.Unix(1e9, 0)},
		GroupLag:           &GroupLag{Series: []GroupTopicLag{{"g", "t", new(int64(3)), new(1.5)}}},
	}}
}

func registry(s Source) *prometheus.Registry {
	r := NewRegistry(Build{Version: "v0", Go: "go"})
	r.MustRegister(NewCollector(s))
	return r
}

func scrape(t testing.TB, s Source) string {
	t.Helper()
	w := httptest.NewRecorder()
	Handler(registry(s)).ServeHTTP(w, httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/metrics", nil))
	if w.Code != http.StatusOK {
		t.Fatalf("%d %s", w.Code, w.Body)
	}
	return w.Body.String()
}

// The output follows the Prometheus conventions for names, units, HELP and TYPE.
func TestExposition_PassesLint(t *testing.T) {
	problems, err := promlint.New(bytes.NewReader([]byte(scrape(t, populatedSource())))).Lint()
	if err != nil {
		t.Fatal(err)
	}
	for _, p := range problems {
		if strings.HasPrefix(p.Metric, "highwater_") {
			t.Errorf("%s: %s", p.Metric, p.Text)
		}
	}
}

func TestExposition_Values(t *testing.T) {
	text := scrape(t, populatedSource())
	for _, want := range []string{
		`highwater_requests_total{api="Produce"} 1`,
		`highwater_request_errors_total{api="Produce",error="CORRUPT_MESSAGE"} 1`,
		`highwater_request_errors_total{api="Fetch",error="OFFSET_OUT_OF_RANGE"} 1`,
		`highwater_request_errors_total{api="CreateTopics",error="TOPIC_ALREADY_EXISTS"} 1`,
		`highwater_request_duration_seconds_bucket{api="Produce",le="0.0025"} 0`,
		`highwater_request_duration_seconds_bucket{api="Produce",le="0.005"} 1`,
		`highwater_request_duration_seconds_sum{api="Fetch"} 1`,
		`highwater_request_duration_seconds_count{api="ApiVersions"} 1`,
		`highwater_fetched_bytes_total 30`,
		`highwater_received_bytes_total 100`,
		`highwater_sent_bytes_total 50`,
		`highwater_connections_rejected_total{reason="rate_per_ip"} 1`,
		`highwater_connections_closed_total{reason="slow_reader"} 1`,
		`highwater_peer_requests_total 1`,
		`highwater_peer_requests_completed_total{outcome="ok"} 1`,
		`highwater_peer_requests_completed_total{outcome="unsent"} 1`,
		`highwater_peer_requests_completed_total{outcome="lost"} 1`,
		`highwater_flush_duration_seconds_bucket{target="journal",le="0.00025"} 1`,
		`highwater_partitions_offline{found="recovery"} 1`,
		`highwater_partitions_offline{found="read"} 1`,
		`highwater_appended_records_total{shard="0"} 7`,
		`highwater_partitions_repaired_total{shard="0"} 2`,
		`highwater_partitions_led{shard="0"} 5`,
		`highwater_partitions_followed{shard="0"} 4`,
		`highwater_partitions_under_replicated{shard="0"} 3`,
		`highwater_partitions_under_min_isr{shard="0"} 2`,
		`highwater_partitions_without_leader 1`,
		`highwater_follower_lag_records{shard="0"} 60`,
		`highwater_broker_degraded{broker="3",reason="links-slow"} 1`,
		`highwater_isr_changes_total{change="shrink",shard="0"} 9`,
		`highwater_isr_changes_total{change="expand",shard="0"} 8`,
		`highwater_replicas_stopped_total{shard="0"} 1`,
		`highwater_replica_mismatches_total{shard="0"} 3`,
		`highwater_replicated_bytes_total{shard="0"} 80`,
		`highwater_disk_free_bytes 5`,
		`highwater_build_info{go="go",revision="",version="v0"} 1`,
		"process_start_time_seconds ", "go_goroutines ",
	} {
		if !strings.Contains(text, "\n"+want) {
			t.Errorf("output lacks %s", want)
		}
	}
}

const referencePreface = `# Metrics

These are the metrics of a broker. [Monitoring](../operating/monitoring.md#metrics) explains how to read them.
Only the active controller has those about self-healing and degraded brokers.
Regenerate this page with ` + "`go test ./server/metrics -update`" + `.

| Metric | Labels | Type | Description |
|---|---|---|---|
`

// MT-3: docs/reference/metrics.md lists every metric with its labels.
func TestNames_MatchDocumentation(t *testing.T) {
	scrape := httptest.NewRecorder()
	BrokerHandler(registry(populatedSource()), true).ServeHTTP(scrape,
		httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/metrics", nil))
	families := regexp.MustCompile(`(?m)^# HELP (highwater_\w+) (.*)\n# TYPE \w+ (\w+)\n(.*)`).
		FindAllStringSubmatch(scrape.Body.String(), -1)
	if want := len(descs) + 2; len(families) != want { // and build_info and metrics_restricted
		t.Errorf("scraped %d metrics, want %d", len(families), want)
	}
	var rows strings.Builder
	for _, family := range families {
		name, help, kind, sample := family[1], family[2], family[3], family[4]
		var labels []string
		for _, label := range regexp.MustCompile(`[{,](\w+)="`).FindAllStringSubmatch(sample, -1) {
			if label[1] != "le" { // the bound of a histogram's bucket
				labels = append(labels, label[1])
			}
		}
		fmt.Fprintf(&rows, "| `%s` | %s | %s | %s |\n", name, strings.Join(labels, ", "), kind, help)
	}
	golden.File(t, "../../docs/reference/metrics.md", referencePreface+rows.String())
}

func TestCodeName(t *testing.T) {
	for code, want := range map[int]string{-1: "UNKNOWN_SERVER_ERROR", 0: "0", 2: "CORRUPT_MESSAGE", 5000: "5000"} {
		if got := codeName(code); got != want {
			t.Errorf("codeName(%d) = %q, want %q", code, got, want)
		}
	}
}
