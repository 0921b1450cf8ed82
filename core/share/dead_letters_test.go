package share

import (
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/record"
)

func TestDeadLetters_LargeCopiesTakeTurns(t *testing.T) {
	m := &Manager{cfg: Config{Shards: 1}, calls: map[uint64]func(event.Body){}, out: &event.Buf{}}
	source := record.NewBuilder()
	source.Add(0, nil, make([]byte, maxSendingBytes))
	data := &event.ShardData{Results: []event.FetchPartitionReply{{Records: [][]byte{source.Build()}}}}
	// attempt copies the record in a new partition, and returns the callback of its append, if there is one.
	attempt := func() (*partition, func(event.Body)) {
		p := &partition{group: &group{Manager: m}, window: newWindow(0)}
		p.letters = deadLetters{busy: true, queue: []letter{{}}}
		m.writing++
		(&letterBatch{p: p, builder: record.NewBuilder(), limit: 1 << 30, queue: p.letters.queue}).readRecords()
		takeCall(m)(data)
		return p, takeCall(m)
	}
	_, first := attempt()
	p, second := attempt()
	if second != nil || p.writeDeadLetters() == event.Never || m.writing != 1 {
		t.Fatalf("the second partition is not waiting: %d are writing %d bytes", m.writing, m.sendingBytes)
	}
	first(&event.ShareResult{})
	if _, next := attempt(); next == nil {
		t.Error("no batch was sent after the first was committed")
	}
}

// takeCall removes and returns the only pending callback, or nil.
func takeCall(m *Manager) (done func(event.Body)) {
	for _, pending := range m.calls {
		done = pending
	}
	clear(m.calls)
	return done
}
