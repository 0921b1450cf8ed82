// Package placement tracks where the bytes of one segment are: in memory, in the segment file, or in retained journal
// chunks. It does no I/O. The store reports each change to a Map, which checks that the change is possible.
//
//	0                                     written          durable          size
//	|-------|~~~~~~~~~~~|-----------|--------|---|########|---|----------------|
//	  file    retained    file       partial       extent       the journal
//	          range                                             write is in flight
//
// The bytes below written are in the file, apart from retained ranges, where it has holes. They are durable there only
// after the next checkpoint. Memory also has the partial block that ends at written. The bytes from written on are in
// memory, in the partition's tail. An extent is whole blocks among them that write-behind skips, because a direct write
// or a retained range has them.
//
// The transitions, by cause:
//
//	appending    Append, MarkDurable
//	writing      RequestAll, BeginWrite, CompleteWrite, AddExtent, CompleteExtent, AdvanceOverExtents
//	retaining    Retain, RestoreRange, Overwrite, DropRanges
//	truncating   Shrink, ShrinkToUnknown, Resolve, Reset, Retire
//	last block   LoadPartial, SuspectPartial, ForgetGarbage
//	recovering   Adopt, ExpectPartial, ReplayPrefix, CompleteRecovery
//
// The transitions check the invariants S-1, S-2, S-4, S-14 and S-26 of the store. Start with map.go.
package placement
