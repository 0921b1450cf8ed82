package replog

import (
	"errors"
	"fmt"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/replica"
)

// ErrNotLeader means that a request had no effect.
var ErrNotLeader = errors.New("this node is not the leader: try another")

// Append adds value to the log, and calls done with its index once it is committed. If the leader changes first, done
// is never called, and the value may or may not be in the log.
func (n *Node) Append(now event.Time, value string, done func(index int)) error {
	return n.appendRecord(now, []byte(value), func() { done(len(n.values) - 1) })
}

// Read calls done with all committed values, unless the leader changes first. A deposed leader may not know that it is
// one, so Read first commits a record with a null value, which only the current leader can do.
func (n *Node) Read(now event.Time, done func(values []string)) error {
	return n.appendRecord(now, nil, func() { done(slices.Clone(n.values)) })
}

func (n *Node) appendRecord(now event.Time, value []byte, done func()) error {
	if n.replica.Role() != replica.Leader {
		return ErrNotLeader
	}
	n.waiting[n.data.End()] = done
	if err := n.data.writeValue(n.replica.Epoch(), value); err != nil {
		return err
	}
	n.replica.OnAppended(now)
	return n.finish(now, nil)
}

// applyValues applies the records below the high watermark, and completes their requests.
func (n *Node) applyValues() error {
	for ; n.appliedData < n.replica.HighWatermark(); n.appliedData++ {
		value, err := n.data.readValue(n.appliedData)
		if err != nil {
			return err
		}
		if value != nil {
			n.values = append(n.values, string(value))
		}
		if done, ok := n.waiting[n.appliedData]; ok {
			delete(n.waiting, n.appliedData)
			done()
		}
	}
	return nil
}

// sendFetch asks the leader for records, and tells it how far this follower has flushed.
func (n *Node) sendFetch(now event.Time) {
	if fetch, ok := n.replica.NextFetch(); ok {
		n.lastFetch = now
		n.cfg.Send(Message{To: n.image.Leader, Fetch: &fetch})
	}
}

// serveFetch records a follower's progress, and responds. If mayHold is set, it waits until it has something new.
func (n *Node) serveFetch(now event.Time, fetch replica.FetchState, mayHold bool) (err error) {
	resp := n.replica.OnFollowerFetch(fetch)
	m := Message{To: fetch.Node, Fetched: &resp}
	if resp.Code == event.CodeNone && !resp.Diverging {
		hasNews := func() bool { return n.data.End() > fetch.Offset || n.replica.HighWatermark() > fetch.HighWatermark }
		if mayHold && !hasNews() {
			n.hold(heldFetch{
				from: fetch.Node, log: n.data, deadline: now + maxWait, hasNews: hasNews,
				respond: func(now event.Time) error { return n.serveFetch(now, fetch, false) },
			})
			return nil
		}
		m.Batches, err = n.data.readBatches(resp.Offset, maxFetchRecords)
		if err != nil {
			return err
		}
	}
	n.cfg.Send(m)
	return nil
}

func (n *Node) applyFetchResponse(now event.Time, resp replica.FetchResponse, fetched []byte) error {
	batches := parseBatches(fetched)
	switch d := n.replica.OnFetchResponse(now, resp, batches); d.Action {
	case replica.Drop:
		return nil
	case replica.Truncate:
		if err := n.truncate(n.data, d.To); err != nil {
			return err
		}
	case replica.Append:
		n.lastContact = now
		if err := n.data.writeBatches(batches...); err != nil {
			return err
		}
		n.replica.UpdateHighWatermark(d.HighWatermark)
	default: // Only retention or an unclean election leads to Reset, and only a lost record to Stop.
		return fmt.Errorf("node %d cannot follow its leader: %s: %s", n.id, d.Action, d.Reason)
	}
	if n.data.Flushed() == n.data.End() { // Otherwise Flush fetches, and so acknowledges the new records.
		n.sendFetch(now)
	}
	return nil
}
