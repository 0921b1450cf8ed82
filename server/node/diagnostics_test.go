package node

import (
	"fmt"
	"io"
	"log/slog"
	"runtime"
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
		runtime.Goexit() // The panic would continue after a return.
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

// A broker without a quorum has no metadata, but can still reach the configured voters.
func TestDiagnostics_AreForwardedWithoutMetadata(t *testing.T) {
	peers, clients := []string{freeAddress(t), freeAddress(t)}, []string{freeAddress(t), freeAddress(t)}
	voters := fmt.Sprintf("0@%s,1@%s,2@%s", peers[0], peers[1], freeAddress(t))
	for id := range peers {
		c, err := config.Load("", nil, parseSettings([]string{
			"log.dirs=" + t.TempDir(), "journal.bytes=64MiB", "log.reserve.bytes=0", "num.shards=1",
			fmt.Sprint("node.id=", id), config.Listeners + "=" + clients[id], config.Quorum + "=" + voters,
		}))
		if err != nil {
			t.Fatal(err)
		}
		s, err := Start(c, Options{Log: slog.New(slog.DiscardHandler)})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { stopServer(t, s) })
	}

	q := &diagnostics.Query{Subject: diagnostics.SubjectProcess, Node: new(int32(1))}
	content, err := admin.DiagnoseAt(t.Context(), nil, clients[0], 30*time.Second, q)
	if err != nil || !strings.Contains(string(content), clients[1]) {
		t.Errorf("got %s, %v, want the description of the process at %s", content, err, clients[1])
	}
}
