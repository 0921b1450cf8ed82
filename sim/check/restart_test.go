package check

import (
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/linearizability/property"
)

// contentOf returns one log of single-record batches, starting at offset 0.
func contentOf(batches ...record.Batch) *content {
	l := logContent{name: "t", end: int64(len(batches))}
	for i, b := range batches {
		b.Stamp(int64(i), 1)
		l.batches = append(l.batches, batchIDOf(b))
	}
	return &content{logs: []logContent{l}}
}

func with(c *content, change func(l *logContent)) *content {
	change(&c.logs[0])
	return c
}

var erased, undeleted = event.TP{Topic: event.UUID{1}}, event.TP{Topic: event.UUID{2}}

func erasedIsDeleted(tp event.TP) (deletedNow, deletedOnce bool) {
	return tp == erased, tp == erased || tp == undeleted
}

func TestRestartChecker(t *testing.T) {
	a, b, c := batch(-1, -1, "a"), batch(-1, -1, "b"), batch(-1, -1, "c")
	damaged := func(l *logContent) { l.code = event.CodeKafkaStorageError }
	// Batches a and b arrive at event 10 and c at event 30. The first completed boot is at event 20.
	tests := []struct {
		name  string
		first *content
		then  *content
		want  property.Name
	}{
		{"unchanged", contentOf(a, b), contentOf(a, b), ""},
		{"more", contentOf(a), contentOf(a, c), ""},
		{"less", contentOf(a, b), contentOf(a), property.RepeatableRecovery},
		{"another", contentOf(a, b), contentOf(a, c), property.RepeatableRecovery},
		{"discarded batch reappears", contentOf(a), contentOf(a, b), property.NoResurrection},
		{"batch never sent", contentOf(a), contentOf(a, batch(-1, -1, "d")), property.NoResurrection},
		{"missing log", contentOf(a), &content{}, property.RepeatableRecovery},
		{"missing log of a deleted topic", with(contentOf(a), func(l *logContent) { l.tp = erased }), &content{}, ""},
		{"missing log of an undeleted topic", with(contentOf(a), func(l *logContent) { l.tp = undeleted }), &content{},
			property.RepeatableRecovery},
		{"crash during a deletion", with(contentOf(a), func(l *logContent) { l.name = "requested" }), &content{}, ""},
		{"gap", contentOf(a), with(contentOf(a, c), func(l *logContent) { l.batches = l.batches[:1] }),
			property.NoGaps},
		{"damage", contentOf(a, b), with(contentOf(a), damaged), ""},
		{"broker refuses to start", contentOf(a, b), &content{halted: "lost: all"}, ""},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			l := restartChecker{ledger: erasedIsDeleted}
			l.deleting = []event.MetadataTopic{{Name: "t"}} // The first recovery shows that this has failed.
			l.onProduce(10, produce(a))
			l.onProduce(10, produce(b))
			if f := l.onBoot(20, tt.first); f != (violation{}) {
				t.Fatal(f)
			}
			l.onRecovered()
			l.onProduce(30, produce(c))
			l.deleting = append(l.deleting, event.MetadataTopic{Name: "requested"})
			if f := l.onBoot(40, tt.then); f.Property != tt.want {
				t.Fatalf("want violation %q, got %v", tt.want, f)
			}
		})
	}
}

// A boot that crashes before the node is ready sets no baseline, so batches it did not find may reappear.
func TestRestartChecker_IgnoresInterruptedBoot(t *testing.T) {
	a, b := batch(-1, -1, "a"), batch(-1, -1, "b")
	l := restartChecker{ledger: erasedIsDeleted}
	l.onProduce(10, produce(a))
	l.onProduce(10, produce(b))
	for _, c := range []*content{contentOf(a), contentOf(a, b), contentOf()} {
		if f := l.onBoot(20, c); f != (violation{}) {
			t.Fatal(f)
		}
	}
}

// A log that is no longer reported as damaged must have all of its earlier content.
func TestRestartChecker_RepairedLogMustBeComplete(t *testing.T) {
	a, b, c := batch(-1, -1, "a"), batch(-1, -1, "b"), batch(-1, -1, "c")
	damaged := with(contentOf(a), func(l *logContent) { l.code, l.end = event.CodeKafkaStorageError, -1 })
	for _, tt := range []struct {
		then *content
		want property.Name
	}{{contentOf(a, b), ""}, {contentOf(a, b, c), ""}, {contentOf(a), property.RepeatableRecovery}, {damaged, ""}} {
		l := restartChecker{ledger: erasedIsDeleted}
		for i, b := range []record.Batch{a, b, c} {
			l.onProduce(uint64(i), produce(b))
		}
		l.onProduce(25, produce(c))
		for i, now := range []*content{contentOf(a, b), damaged} {
			if f := l.onBoot(uint64(20+10*i), now); f != (violation{}) {
				t.Fatal(f)
			}
			l.onRecovered()
		}
		if f := l.onBoot(40, tt.then); f.Property != tt.want {
			t.Errorf("want violation %q, got %v", tt.want, f)
		}
	}
}
