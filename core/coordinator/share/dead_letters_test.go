package share

import (
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/record"
)

func TestDeadLetters_LargeCopiesTakeTurns(t *testing.T) {
	m := newBareManager()
	source := record.NewBuilder()
	source.Add(0, nil, make([]byte, maxSendingBytes))
	data := &event.ShardData{Results: []event.FetchPartitionReply{{Records: [][]byte{source.Build()}}}}
	// attempt copies the record in a new partition, and returns the ID of its append, if there is one.
	attempt := func() (p *partition, appendID event.RequestID, sent bool) {
		p = &partition{manager: m, group: &group{manager: m}, window: newWindow(0)}
		p.letters = deadLetters{attempting: true, queue: []letter{{}}}
		m.writing++
		batch := &letterBatch{partition: p, builder: record.NewBuilder(), maxBytes: 1 << 30, remaining: p.letters.queue}
		batch.readRecords()
		readID, _ := takeCall(m)
		m.calls.Complete(readID, data)
		appendID, sent = takeCall(m)
		return p, appendID, sent
	}
	_, first, _ := attempt()
	p, _, sent := attempt()
	if sent || p.writeDeadLetters() == event.Never || m.writing != 1 {
		t.Fatalf("the second partition is not waiting: %d are writing %d bytes", m.writing, m.sendingBytes)
	}
	m.calls.Complete(first, &event.ShareResult{})
	if _, _, sent := attempt(); !sent {
		t.Error("no batch was sent after the first was committed")
	}
}

// takeCall returns the ID of the only request that m has sent since the last takeCall, if there is one.
func takeCall(m *Manager) (id event.RequestID, sent bool) {
	effects := m.out.Effects()
	m.out = &event.Buf{}
	if len(effects) == 0 {
		return id, false
	}
	return effects[0].RequestID, true
}
