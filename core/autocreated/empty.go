package autocreated

import (
	"errors"
	"fmt"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

// ErrWritten is the result for a topic that has or had records.
var ErrWritten = errors.New("a client has written to it")

// Query is a request to one broker.
type Query struct {
	Broker  event.NodeID // event.NoNode for partitions without a leader, for which any broker returns an error
	Request *event.ListOffsets
}

// Queries returns the requests that prove t empty if Check accepts their responses. They must be sent in order.
//
// Each leader is first asked for the end of its log, because a record with acks=1 can be above the high watermark. It
// is then asked for the high watermark, which it returns only if it still leads in the same epoch.
func Queries(t *event.AutoCreatedTopic) []Query {
	name := t.Name
	if t.Replaced {
		name = metadata.TrashName(t.Name, t.ID)
	}
	var ends, confirmations []Query
	for number, p := range t.Partitions {
		i := slices.IndexFunc(ends, func(q Query) bool { return q.Broker == p.Leader })
		if i < 0 {
			i = len(ends)
			ends = append(ends, Query{p.Leader, &event.ListOffsets{DebugReplica: true}})
		}
		ends[i].Request.Partitions = append(ends[i].Request.Partitions, event.ListOffsetsPartition{
			Name: name, Partition: int32(number), CurrentEpoch: p.LeaderEpoch, Timestamp: event.TimestampLatest,
		})
	}
	for _, q := range ends {
		confirmations = append(confirmations, Query{q.Broker, &event.ListOffsets{Partitions: q.Request.Partitions}})
	}
	return append(ends, confirmations...)
}

// Check returns nil if the partitions of q are empty, ErrWritten if they are not, and otherwise why that is unknown.
func (q Query) Check(result event.MirrorResult) error {
	if result.Error != "" {
		return errors.New(result.Error)
	}
	for i, p := range result.Reply.(*event.ListOffsetsReply).Partitions {
		if p.Code != event.CodeNone {
			return fmt.Errorf("partition %d: %s", q.Request.Partitions[i].Partition, p.Code)
		}
		if p.Offset != 0 {
			return ErrWritten
		}
	}
	return nil
}

// CheckEmpty sends the queries for t with call, and returns the first error of Check.
func CheckEmpty(t *event.AutoCreatedTopic, call func(event.NodeID, event.Body) event.MirrorResult) error {
	for _, q := range Queries(t) {
		if err := q.Check(call(q.Broker, q.Request)); err != nil {
			return err
		}
	}
	return nil
}

// Remedy tells an operator how to free the name of an automatically created topic that cannot be replaced.
const Remedy = "stop its clients or set " + metadata.AutoCreateTopics + "=false, save any records, and delete it"

// Explain returns the message for an error of Check, with the remedy.
func Explain(t *event.AutoCreatedTopic, err error) string {
	switch written := errors.Is(err, ErrWritten); {
	case written && t.Replaced:
		return fmt.Sprintf("topic %s has replaced an automatically created one just as a client wrote to that, so "+
			"those records are in the trash: save them with highwater topic undelete %[1]s --id=%s --as NAME, or "+
			"purge them", t.Name, metadata.IDString(t.ID))
	case written:
		return fmt.Sprintf("topic %s already exists, because it was created automatically, and %v: %s",
			t.Name, err, Remedy)
	case t.Replaced:
		return fmt.Sprintf("topic %s has replaced an automatically created one, which may have received records at "+
			"that moment (%v): see highwater topic list --deleted", t.Name, err)
	}
	return fmt.Sprintf("topic %s already exists, because it was created automatically, and it may have records (%v): "+
		"see highwater cluster status", t.Name, err)
}
