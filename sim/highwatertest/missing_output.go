package highwatertest

import (
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/sim/ledger"
)

// findSuspects adds to the entry of a failure what may explain its missing output. If a leader has appended that, it is
// the write and whatever has discarded it. Otherwise it is the first waits of the output's writers since the input.
func (h *history) findSuspects(e *Entry, failure *AssertionError) {
	if !failure.missing {
		return
	}
	entries := h.entries.list()
	var lost []span
	writers := map[string]bool{}
	for i := range entries {
		switch x := &entries[i]; {
		case x.Kind == EntryProduce && x.spans[0].topic == e.output:
			writers[x.Client] = true
			if s, ok := h.findLost(x, failure); ok {
				lost = append(lost, s)
				e.suspects, e.weakAcks = append(e.suspects, x.number), e.weakAcks || x.weakAcks
			}
		case (x.truncation || x.Kind == EntryAbort) && x.concerns(&Entry{spans: lost}):
			e.suspects = append(e.suspects, x.number)
		}
	}
	if len(lost) > 0 {
		return
	}
	input := slices.IndexFunc(entries, func(x Entry) bool { return x.concerns(e) })
	for _, x := range entries[max(input, 0):] {
		if x.waits && writers[x.Client] && len(e.suspects) < listed {
			e.suspects = append(e.suspects, x.number)
		}
	}
}

// findLost returns the place of an output in a write that has the identity of a failure, and is not committed.
func (h *history) findLost(write *Entry, failure *AssertionError) (_ span, ok bool) {
	stored, isKept := h.cluster.records.batches[write.batch]
	if !isKept {
		return span{}, false
	}
	at := write.spans[0].partition
	p := &ledger.Partition{Name: at.topic, TP: event.TP{Partition: at.number}}
	records, _ := h.cluster.records.decode(p, stored, -1) // only a hint
	for _, r := range identify(at.topic, records, failure.Assertion.identify).records[failure.id] {
		if !slices.ContainsFunc(failure.records, func(committed Record) bool {
			return committed.Topic == r.Topic && committed.Partition == r.Partition && committed.Offset == r.Offset
		}) {
			return span{at, r.Offset, r.Offset + 1}, true
		}
	}
	return span{}, false
}

// onWait records that a client has got no response from a broker. Nothing else shows that it has tried.
func (h *history) onWait(client string, broker int, format string, args ...any) {
	h.add(Entry{Kind: EntryError, Client: client, Broker: broker, Text: fmt.Sprintf(format, args...), waits: true})
}

// onClosed sees a connection that its client closes.
func (h *history) onClosed(k *conn) {
	if k.process != nil && k.process.ended {
		return
	}
	for _, x := range k.exchanges.open {
		if x.stage == stageWritten && (x.api == kmsg.Produce || x.api == kmsg.ApiVersions) {
			h.onWait(k.client, k.broker, "gives up waiting for broker %d, which has not received its %s request",
				k.broker, x.api.Name())
			return
		}
	}
}
