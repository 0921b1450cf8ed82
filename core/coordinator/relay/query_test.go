package relay

import (
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

func TestQuery_NeedsTheOwnerOrEveryCoordinator(t *testing.T) {
	r, id, two := newRelay(t, 1), event.UUID{8}, []event.NodeID{2}
	e := r.image.Edit()
	for i, record := range []metadata.Record{
		&metadata.TopicRecord{Name: metadata.TransactionsTopic, ID: id},
		&metadata.PartitionRecord{Topic: id, Replicas: two, ISR: two, Leader: 2},
		&metadata.PartitionRecord{Topic: id, Partition: 1, Replicas: two, ISR: two, Leader: 2},
	} {
		if err := e.Apply(r.image.Offset()+1+int64(i), 1, record); err != nil {
			t.Fatal(err)
		}
	}
	step(r, event.KindMessage, event.RequestID{}, &event.ImageUpdate{Image: e.Image()})

	owner, down := event.TxnStatus{ID: "x"}, event.TxnStatus{Code: event.CodeNotCoordinator}
	for _, c := range [][3]event.TxnStatus{ // two responses and the result
		{{}, {}, {}}, {down, {}, down}, {{}, down, down}, {down, owner, owner}, {owner, down, owner},
	} {
		sent := step(r, event.KindMessage, event.RequestID{}, &event.QueryTxn{})[0]
		got := step(r, event.KindResponse, sent.RequestID, &event.RelayTxnReply{Statuses: c[:2]})
		if len(got) != 1 || *got[0].Body.(*event.TxnStatus) != c[2] {
			t.Errorf("%v: got %v, want only %v", c[:2], got, c[2])
		}
	}
}
