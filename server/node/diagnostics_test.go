package node

import (
	"io"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/server/admin"
	"github.com/highwater-log/highwater/server/config"
	"github.com/highwater-log/highwater/server/diagnostics"
)

// A violation hands the recent events of every worker to Fatal. Fatal does not return here, so the worker then stands
// for one that has stalled, which must not keep the broker from answering diagnostic queries.
func TestViolation_DumpsRecentEvents(t *testing.T) {
	c, err := config.Load("", nil, parseSettings([]string{
		"log.dirs=" + t.TempDir(), "listeners=127.0.0.1:0", "journal.bytes=64MiB", "log.reserve.bytes=0",
		"num.shards=2",
	}))
	if err != nil {
		t.Fatal(err)
	}
	type report struct {
		panicked any
		dump     string
	}
	reports, release := make(chan report, 1), make(chan struct{})
	s, err := Start(c, Options{Log: slog.New(slog.DiscardHandler), Fatal: func(p any, dump func(io.Writer)) {
		var text strings.Builder
		dump(&text)
		reports <- report{p, text.String()}
		<-release
	}})
	if err != nil {
		t.Fatal(err)
	}
	defer func() {
		s.state.haltAll(&Halted{Code: event.HaltClean})
		close(release)
		s.Wait()
	}()
	<-s.Ready()
	neverIssued := event.NewIOID(event.Machine{Role: event.RoleShard, Index: 1}, 987_654)
	s.loops[1].queue.push(event.Event{Kind: event.KindIODone, IO: neverIssued})
	r := <-reports
	if _, ok := r.panicked.(invariant.Violation); !ok {
		t.Errorf("Fatal got %v, want a violation", r.panicked)
	}
	const cause = "io-done shard-1#987654"
	if !strings.Contains(r.dump, "shard 0: ") || !strings.Contains(r.dump, cause) {
		t.Errorf("the dump lacks worker 0 or %q:\n%s", cause, r.dump)
	}
	for range s.loops { // Connections take turns between the workers.
		events, err := admin.DiagnoseAt(t.Context(), nil, s.Addresses()[0], time.Minute,
			&diagnostics.Query{Subject: diagnostics.SubjectEvents})
		if !strings.Contains(string(events), cause) {
			t.Errorf("the events lack %q: %v", cause, err)
		}
	}
}

// BenchmarkClientActivity measures what `cluster clients` adds to a request that arrives alone.
func BenchmarkClientActivity(b *testing.B) {
	c, frame := &connection{}, make([]byte, 100)
	b.ReportAllocs()
	for b.Loop() {
		c.noteClientNames(frame)
		c.activity.Requests.Add(1)
		c.activity.ProducedBytes.Add(100)
	}
}
