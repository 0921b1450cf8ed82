package history

import (
	"bufio"
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"slices"

	"github.com/highwater-log/highwater/server/textfile"
)

// Kind is the type of an operation.
type Kind string

// Operations.
const (
	Produce     Kind = "produce"      // append one batch of Values to Topic/Partition
	Fetch       Kind = "fetch"        // read Topic/Partition from Offset on
	ListOffsets Kind = "list-offsets" // ask for the offset at Timestamp (-1 latest, -2 earliest)
	CreateTopic Kind = "create-topic"
	DeleteTopic Kind = "delete-topic"
	// CreatePartitions raises the partition count to Partition. AlterConfig sets Key to Setting or deletes it, and
	// DescribeConfig reads it; for these two, an empty Topic means the cluster-wide broker configuration.
	CreatePartitions Kind = "create-partitions"
	AlterConfig      Kind = "alter-config"
	DescribeConfig   Kind = "describe-config"
	// DeleteRecords advances the log start offset of Topic/Partition to Offset, or to the high watermark if Offset is
	// -1.
	DeleteRecords Kind = "delete-records"
	// Transaction makes Writes and Consumed take effect atomically. OK means committed, and Fail aborted.
	Transaction Kind = "transaction"
	// ReadCommitted reads the offsets [Offset, End) of Topic/Partition. Records omits markers and aborted records.
	ReadCommitted Kind = "read-committed"
	// CommitOffset sets the committed offset of Group in Topic/Partition to Offset, and FetchOffset reads it. The read
	// returns -1 if there is none.
	CommitOffset Kind = "commit-offset"
	FetchOffset  Kind = "fetch-offset"
)

var kinds = []Kind{Produce, Fetch, ListOffsets, CreateTopic, DeleteTopic, CreatePartitions, AlterConfig, DescribeConfig,
	DeleteRecords, Transaction, ReadCommitted, CommitOffset, FetchOffset}

// Outcome is the result of an operation, as far as its client knows.
type Outcome string

// Outcomes.
const (
	OK      Outcome = "ok"      // it took effect, between Invoke and Return
	Fail    Outcome = "fail"    // it did not and never will take effect
	Unknown Outcome = "unknown" // it may take effect at most once, at any time after Invoke
)

// Value identifies a record by its client and a per-client sequence number.
type Value uint64

// Foreign is the value of bytes that no client wrote.
const Foreign Value = 0

// NewValue returns the value of a client's n-th record. Clients are numbered from 0.
func NewValue(client int, n uint64) Value { return Value(uint64(client+1)<<40 | n) }

// Client returns the client that wrote v, or -1 for Foreign.
func (v Value) Client() int { return int(v>>40) - 1 }

// Number returns v's per-client sequence number.
func (v Value) Number() uint64 { return uint64(v) & (1<<40 - 1) }

// String renders v as c3-17.
func (v Value) String() string {
	if v == Foreign {
		return "foreign"
	}
	return fmt.Sprintf("c%d-%d", v.Client(), v.Number())
}

// Record is one record that a fetch returned.
type Record struct {
	Offset int64 `json:"o" required:"true"`
	Value  Value `json:"v" required:"true"`
}

// TxnWrite is one record of a transaction.
type TxnWrite struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Offset    int64  `json:"o" required:"true"` // -1 if unknown
	Value     Value  `json:"v" required:"true"`
	Key       string `json:"key,omitempty"` // set only if the topic is compacted
}

// Consumed is the input of a transaction: it moves a group's committed offset of a partition from From to To.
type Consumed struct {
	Group     string `json:"group"`
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	From      int64  `json:"from"`
	To        int64  `json:"to"`
}

// Op is one client operation. Invoke and Return are logical times. Return is 0 until the client learns the outcome,
// which may be never.
type Op struct {
	Client    int     `json:"client" required:"true"`
	N         int     `json:"n"` // per-client operation number
	Kind      Kind    `json:"kind" required:"true"`
	Topic     string  `json:"topic"`
	TopicID   string  `json:"topic_id,omitempty"` // as the client knew it, in hex
	Partition int32   `json:"partition"`
	Invoke    uint64  `json:"invoke" required:"true"`
	Return    uint64  `json:"return,omitempty"`
	Outcome   Outcome `json:"outcome" required:"true"`
	Code      int16   `json:"code,omitempty"`   // Kafka error code of the last response
	Broker    *int    `json:"broker,omitempty"` // the broker that sent it; nil if unknown

	// For Produce, Offset is the assigned base offset, or -1 unless the outcome is OK and Acks is not 0. For Fetch it
	// is the requested offset, and for ListOffsets the returned one.
	Acks     int16   `json:"acks,omitempty"`
	Attempts int     `json:"attempts,omitempty"` // requests sent, including retries
	Values   []Value `json:"values,omitempty"`
	Offset   int64   `json:"offset"`

	// Producer ID, epoch and base sequence. PID is -1 if the producer is not idempotent.
	PID      int64 `json:"pid,omitempty"`
	Epoch    int16 `json:"epoch,omitempty"`
	Sequence int32 `json:"seq,omitempty"`

	// The response to a Fetch. DeleteRecords also sets LogStart.
	Records       []Record `json:"records,omitempty"`
	HighWatermark int64    `json:"hw,omitempty"`
	LogStart      int64    `json:"log_start,omitempty"`
	Timestamp     int64    `json:"timestamp,omitempty"`
	Follower      bool     `json:"follower,omitempty"` // possibly served by a follower, so possibly stale
	// NewLeader marks a Fetch whose leader had not yet committed in its epoch, so HighWatermark is only a lower bound.
	NewLeader bool `json:"new_leader,omitempty"`
	// The key and new value of an AlterConfig. An empty value deletes the key.
	Key     string `json:"key,omitempty"`
	Setting string `json:"value,omitempty"`
	// The effects of a Transaction, and when its client first asked to commit it, or 0 if that was not recorded.
	Writes   []TxnWrite `json:"writes,omitempty"`
	Consumed []Consumed `json:"consumed,omitempty"`
	Commit   uint64     `json:"commit,omitempty"`
	End      int64      `json:"end,omitempty"` // the consumer's position after a ReadCommitted
	// Group is the consumer group of a CommitOffset or FetchOffset.
	Group string `json:"group,omitempty"`
	// Final marks the reads that scan the whole log at the end of a run, after all faults are cleared.
	Final bool `json:"final,omitempty"`
}

// Acked reports whether op is an append that was acknowledged as durable.
func (op *Op) Acked() bool { return op.Kind == Produce && op.Outcome == OK && op.Acks != 0 }

// ID identifies op within its history: c3#17 is operation 17 of client 3.
func (op *Op) ID() string { return fmt.Sprintf("c%d#%d", op.Client, op.N) }

// String renders op as in "produce c3#17 (events 120-164, broker 2)".
func (op *Op) String() string {
	switch {
	case op.Return == 0:
		return fmt.Sprintf("%s %s (event %d, no response)", op.Kind, op.ID(), op.Invoke)
	case op.Broker == nil:
		return fmt.Sprintf("%s %s (events %d-%d)", op.Kind, op.ID(), op.Invoke, op.Return)
	}
	return fmt.Sprintf("%s %s (events %d-%d, broker %d)", op.Kind, op.ID(), op.Invoke, op.Return, *op.Broker)
}

// Write writes ops, one per line.
func Write(w io.Writer, ops []*Op) error {
	b := bufio.NewWriter(w)
	enc := json.NewEncoder(b)
	for _, op := range ops {
		if err := enc.Encode(op); err != nil {
			return fmt.Errorf("write history: %w", err)
		}
	}
	return b.Flush()
}

// Read is the inverse of Write.
func Read(r io.Reader) (ops []*Op, _ error) {
	if err := textfile.EachLine(r, 64<<20, func(line []byte) error {
		if len(bytes.TrimSpace(line)) == 0 {
			return nil
		}
		op := new(Op)
		ops = append(ops, op)
		if err := textfile.UnmarshalJSON(line, op); err != nil {
			return err
		}
		if !slices.Contains(kinds, op.Kind) { // The checkers would pass over it.
			return fmt.Errorf("the kind %.40q is not one of %v", op.Kind, kinds)
		}
		if op.Outcome != OK && op.Outcome != Fail && op.Outcome != Unknown {
			return fmt.Errorf("the outcome %.40q is not ok, fail or unknown", op.Outcome)
		}
		return nil
	}); err != nil {
		return nil, fmt.Errorf("read history: %w", err)
	}
	return ops, nil
}
