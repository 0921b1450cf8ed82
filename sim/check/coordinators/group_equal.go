package coordinators

import (
	"bytes"
	"maps"
	"reflect"
	"slices"

	"github.com/highwater-log/highwater/core/coordinator/group"
	"github.com/highwater-log/highwater/core/coordinator/txn"
)

// sameGroup reports whether two views are equal. It runs for every group request, where reflect.DeepEqual is too slow.
func sameGroup(a, b *group.View) bool {
	return a.ListedGroup == b.ListedGroup && a.Epoch == b.Epoch && a.AssignmentEpoch == b.AssignmentEpoch &&
		a.Protocol == b.Protocol && a.Leader == b.Leader && a.StateChangedAt == b.StateChangedAt &&
		slices.Equal(a.Pending, b.Pending) && slices.EqualFunc(a.Members, b.Members, sameMember) &&
		slices.Equal(a.Offsets, b.Offsets) && slices.Equal(a.Staged, b.Staged) &&
		(a.Topology == b.Topology || reflect.DeepEqual(a.Topology, b.Topology)) &&
		(len(a.Shares)+len(b.Shares) == 0 || reflect.DeepEqual(a.Shares, b.Shares))
}

func sameMember(a, b group.MemberView) bool {
	return a.Member == b.Member && a.Classic == b.Classic && a.Epoch == b.Epoch && a.PreviousEpoch == b.PreviousEpoch &&
		a.SessionMs == b.SessionMs && a.RebalanceMs == b.RebalanceMs && a.Process == b.Process &&
		slices.Equal(a.Topics, b.Topics) && a.Regex == b.Regex && a.Assignor == b.Assignor &&
		slices.Equal(a.Target, b.Target) && slices.Equal(a.Assigned, b.Assigned) &&
		slices.Equal(a.Revoking, b.Revoking) && maps.Equal(a.Since, b.Since) &&
		bytes.Equal(a.Metadata, b.Metadata) && bytes.Equal(a.Assignment, b.Assignment) &&
		a.Joining == b.Joining && a.Syncing == b.Syncing && sameProtocols(a.Protocols, b.Protocols)
}

// sameTxn is sameGroup for transactional IDs.
func sameTxn(a, b *txn.View) bool {
	return a.Exists == b.Exists && a.Producer == b.Producer && a.Previous == b.Previous && a.NextID == b.NextID &&
		a.State == b.State && a.Bumped == b.Bumped && a.TimeoutMs == b.TimeoutMs && a.UpdatedAt == b.UpdatedAt &&
		a.StartedAt == b.StartedAt && slices.Equal(a.Partitions, b.Partitions)
}
