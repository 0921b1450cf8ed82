// Package diskfull holds no code but tests: the real binary on a small file system that fills up under clients that keep books, and is
// freed again.
//
//	a topic to delete, a foreign file ---> ext4, xfs: a little room ---> load ---> /readyz: full ---> reads go on
//	                                                                                   |
//	ledger: nothing lost or doubled <--- load goes on, without a restart <--- ready <--- the topic is deleted, or the file goes
//
// In some rounds the broker is killed while the disk is full, and started on it.
//
//	HIGHWATER_DISKFULL_ROUNDS   number of rounds (2)     HIGHWATER_DISKFULL_FS     ext4, xfs or both (ext4)
//
// It needs what server/systest/harness/device needs, and says what is missing.
package diskfull
