package router

import (
	"testing"

	"github.com/highwater-log/highwater/core/event"
)

// A backup relies on the list of transactions to wait for their markers.
func TestLists_FailIfALedCoordinatorCannotWrite(t *testing.T) {
	const failed, want = event.CodeNotCoordinator, event.CodeCoordinatorLoadInProgress
	groups := mergeGroupLists([]event.Body{&event.ListGroupsReply{}, &event.ListGroupsReply{Code: failed}})
	if got := groups.(*event.ListGroupsReply).Code; got != want {
		t.Errorf("ListGroups got %s, want %s", got, want)
	}
	txns := mergeTransactionLists([]event.Body{
		&event.ListTransactionsReply{}, &event.ListTransactionsReply{Code: failed},
	})
	if got := txns.(*event.ListTransactionsReply).Code; got != want {
		t.Errorf("ListTransactions got %s, want %s", got, want)
	}
}
