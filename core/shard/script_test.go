package shard

import (
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/highwater-log/highwater/core/coretest/golden"
	"github.com/highwater-log/highwater/core/event"
)

// TestShard_Scripts runs golden scripts against one shard with a real store. Disk completions are delivered only by
// "disk" and "seal". Commands:
//
//	boot                                  restart on the same disk, with new broker and leader epochs
//	assign|full|epoch TOPIC...            lead these topics (full: and no others; epoch: in a new leader epoch)
//	depose TOPIC                          make another broker the leader
//	move TOPIC                            reassign to another broker (H-12)
//	delete TOPIC
//	configure KEY VALUE TOPIC...          change a topic limit
//	produce CONN/SEQ ACKS RECORDS[xSIZE] [PID:SEQUENCE] TOPIC...
//	watch CONN/SEQ MIN TOPIC@OFFSET...
//	unwatch CONN/SEQ
//	read CONN/SEQ BYTES TOPIC@OFFSET...
//	list CONN/SEQ TOPIC@TIME...           ListOffsets
//	replica CONN/SEQ TOPIC@TIME...        ListOffsets on the local replica, leader or not
//	after EPOCH                           set the last fetched epoch for later watches and reads; -1 for none
//	near [NODE...]                        set the brokers in the client's rack for later watches and reads (H-13)
//	epochs CONN/SEQ TOPIC@EPOCH...        OffsetForLeaderEpoch
//	trim CONN/SEQ MS TOPIC@OFFSET...      DeleteRecords with a timeout of MS
//	limits SEGMENT BYTES MS [compact]     set segment size and retention for later assignments
//	close CONN
//	disk [break]                          complete all I/O; break: fail writes from now on
//	seal                                  complete all I/O and seal the last journal frame
//	wait MS
//	stop
//	more|turn                             group the events from "more" to "turn" into one turn
func TestShard_Scripts(t *testing.T) {
	golden.Scripts(t, func(t *testing.T) golden.Player {
		r := newHarness(t)
		return func(words []string) (sent []string, err error) {
			r.command(words[0], words[1:])
			for _, e := range r.take() {
				sent = append(sent, render(&e))
			}
			return sent, nil
		}
	})
}

// pair splits "a/b", "a@b", "axb" or "a:b" into numbers. A missing b is 0.
func pair(word, by string) (a, b int) {
	left, right, _ := strings.Cut(word, by)
	return integer(left), integer(right)
}

func integer(word string) int {
	if word == "" {
		return 0
	}
	n, err := strconv.Atoi(word)
	if err != nil {
		panic(err)
	}
	return n
}

func integers(words []string) (list []int) {
	for _, w := range words {
		list = append(list, integer(w))
	}
	return list
}

func (r *harness) command(verb string, words []string) {
	switch verb {
	case "boot":
		r.boot()
	case "assign":
		r.assign(false, integers(words)...)
	case "full":
		r.assign(true, integers(words)...)
	case "epoch":
		r.epoch++
		r.assign(false, integers(words)...)
	case "depose":
		r.epoch, r.partitionEpoch = r.epoch+1, r.partitionEpoch+1
		a := r.assignment(integer(words[0]))
		a.Leader, a.LeaderBrokerEpoch = 2, 99
		r.step(event.Event{Kind: event.KindMessage, From: event.MetadataManager, Body: &event.ShardAssign{
			Assign: []event.Assignment{a}, BrokerEpoch: r.broker,
		}})
	case "move":
		r.epoch, r.partitionEpoch = r.epoch+1, r.partitionEpoch+1
		a := r.assignment(integer(words[0]))
		a.Leader, a.LeaderBrokerEpoch, a.Replicas, a.ISR = 2, 99, []event.NodeID{2}, []event.NodeID{2}
		r.step(event.Event{Kind: event.KindMessage, From: event.MetadataManager, Body: &event.ShardAssign{
			Assign: []event.Assignment{a}, BrokerEpoch: r.broker,
		}})
	case "delete":
		r.step(event.Event{Kind: event.KindMessage, From: event.MetadataManager, Body: &event.ShardAssign{
			Removed: []event.TP{partitionOf(integer(words[0]))}, BrokerEpoch: r.broker,
		}})
	case "configure":
		r.configure(words[0], int64(integer(words[1])), integers(words[2:])...)
	case "produce":
		r.runProduceCommand(words)
	case "limits":
		r.limits.SegmentBytes, r.limits.RetentionBytes = int64(integer(words[0])), int64(integer(words[1]))
		r.limits.RetentionMs, r.limits.Deleted = int64(integer(words[2])), len(words) == 3
		r.limits.Compacted = !r.limits.Deleted
	case "close":
		r.close(event.ConnID(integer(words[0])))
	case "disk":
		r.disk.broken = len(words) > 0
		r.drainIO()
	case "seal":
		r.drainAndSeal()
	case "after":
		r.lastFetchedEpoch = int32(integer(words[0]))
	case "near":
		r.near = nil
		for _, n := range integers(words) {
			r.near = append(r.near, event.NodeID(n))
		}
	case "wait":
		r.wait(event.Time(integer(words[0])) * event.Millisecond)
	case "stop":
		r.step(event.Event{Kind: event.KindMessage, From: event.MetadataManager, Body: &event.ShardStop{}})
	case "more", "turn":
		r.more = verb == "more"
		if !r.more {
			r.step(event.Event{Kind: event.KindTick})
		}
	default:
		r.runOffsetCommand(verb, words)
	}
}

// runProduceCommand takes the arguments CONN/SEQ ACKS RECORDS[xSIZE] [PID:SEQUENCE] TOPIC...
func (r *harness) runProduceCommand(words []string) {
	conn, seq := pair(words[0], "/")
	n, size := pair(words[2], "x")
	pid, sequence := -1, 0
	topics := words[3:]
	if strings.Contains(topics[0], ":") {
		pid, sequence = pair(topics[0], ":")
		topics = topics[1:]
	}
	r.produce(event.ConnID(conn), uint64(seq), int16(integer(words[1])), batch(n, size, int64(pid), int32(sequence)),
		integers(topics)...)
}

// runOffsetCommand runs the commands that take positions in topics.
func (r *harness) runOffsetCommand(verb string, words []string) {
	c, q := pair(words[0], "/")
	conn, seq := event.ConnID(c), uint64(q)
	switch verb {
	case "watch":
		m := &event.ShardWatch{MinBytes: int64(integer(words[1]))}
		m.Items = r.fetchItems(words[2:])
		r.message(conn, seq, m)
	case "unwatch":
		r.message(conn, seq, &event.ShardUnwatch{})
	case "read":
		m := &event.ShardRead{}
		for i, item := range r.fetchItems(words[2:]) {
			m.Items = append(m.Items, event.ShardGrant{Item: item, Bytes: int64(integer(words[1])), Whole: i == 0})
		}
		r.message(conn, seq, m)
	case "trim":
		m := &event.ShardDeleteRecords{Deadline: r.now + event.Time(integer(words[1]))*event.Millisecond}
		for i, w := range words[2:] {
			n, offset := pair(w, "@")
			m.Index = append(m.Index, i)
			m.TP = append(m.TP, partitionOf(n))
			m.Items = append(m.Items, event.DeleteRecordsPartition{Offset: int64(offset)})
		}
		r.message(conn, seq, m)
	case "epochs":
		m := &event.ShardFindEpochEnds{}
		for i, w := range words[1:] {
			n, epoch := pair(w, "@")
			m.Index, m.TP = append(m.Index, i), append(m.TP, partitionOf(n))
			m.Items = append(m.Items, event.EpochPartition{CurrentEpoch: -1, Epoch: int32(epoch)})
		}
		r.message(conn, seq, m)
	case "list", "replica":
		m := &event.ShardListOffsets{DebugReplica: verb == "replica"}
		for i, w := range words[1:] {
			n, ts := pair(w, "@")
			m.Index = append(m.Index, i)
			m.TP = append(m.TP, partitionOf(n))
			m.Items = append(m.Items, event.ListOffsetsPartition{CurrentEpoch: -1, Timestamp: int64(ts)})
		}
		r.message(conn, seq, m)
	default:
		r.t.Fatalf("unknown verb %q", verb)
	}
}

// fetchItems is parsePositions plus the client's last fetched epoch and rack.
func (r *harness) fetchItems(words []string) []event.ShardFetchItem {
	items := parsePositions(words)
	for i := range items {
		items[i].LastFetchedEpoch = r.lastFetchedEpoch
		items[i].AllowFollower = slices.Contains(r.near, r.node)
		if !items[i].AllowFollower {
			items[i].RackReplicas = r.near
		}
	}
	return items
}

// parsePositions parses TOPIC@OFFSET...
func parsePositions(words []string) (items []event.ShardFetchItem) {
	for i, w := range words {
		n, offset := pair(w, "@")
		items = append(items, event.ShardFetchItem{
			Index: i, TP: partitionOf(n), CurrentEpoch: -1, LastFetchedEpoch: -1, Offset: int64(offset),
			MaxBytes: 1 << 20,
		})
	}
	return items
}
