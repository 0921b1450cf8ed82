// Package failback decides how the topics of a former source can continue as copies of its promoted standby
// (docs/internals/design/recovery.md#failback). Here the standby is called the source, because the new mirror copies
// from it.
//
//	this cluster   [ start ....... shared ....... )[ discarded ... end )
//	source              [ start .. shared ....... )[ to be copied ........ end )
//	                                               ^ divergence
//
// Examine reads both clusters, changes nothing, and returns a Plan. Once the operator has accepted it, Plan.Fence
// makes the topics read-only, ends their transactions and examines them again
// (docs/internals/design/recovery.md#failback). Plan.Apply then rewinds the groups and has the controller truncate each
// topic. The shards and core/mirror do the rest.
//
// The functions block, and reach the clusters only through the Cluster interface. They do not retry: after an error,
// the caller examines the clusters again, and the new plan omits the topics that are done.
//
// Invariants:
//
//	FB-1  A topic is truncated only if the source's topic is a promoted copy of it: the source names its topic ID and
//	      its cluster. A plan that refuses any topic is not applied.
//	FB-2  A log is kept only up to the end of a batch that one of the two logs has copied from the other, and never
//	      beyond the committed end of either.
//	FB-3  A topic is truncated only if it was examined while it was read-only and in no transaction, and if it then
//	      had no record or commit to discard that the accepted plan does not list.
//
// Start with plan.go, then partition.go and fence.go.
package failback
