// Package metastore decides which copy of its metadata store a cluster member starts with.
//
//	in use --damaged, or its disk is offline--> set aside, and an empty replacement is marked as unconfirmed
//	   ^                                             |                                  |
//	   +--- no quorum responds, or the disk returns -+        the broker has registered: the mark is removed
//
// A registration is committed by a majority of the voters, which the replacement is not one of. Until then it has no
// vote and nothing of its own, so it can be deleted, and the earlier copy stays the one that counts. The same error on
// every voter is therefore harmless: no replacement is confirmed, and each broker returns to its own copy.
//
// # Invariants
//
//	MP-1  A copy is deleted only if it is unconfirmed and the broker has another.
//
// The package does no I/O. The server and the simulator describe their directories, and carry out the steps. A crash
// may follow any step. Start reading at Place.
package metastore
