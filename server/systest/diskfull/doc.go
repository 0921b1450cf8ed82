// Package diskfull tests the real binary on a small file system that repeatedly fills up under load.
//
//	filler topic and file --> little free space --> produce --> /readyz: full --> reads still work
//	                                                                                   |
//	no loss or duplicates <-- writes resume without a restart <-- delete the filler topic or file
//
// In some rounds the broker is killed and restarted while the disk is full.
//
//	HIGHWATER_DISKFULL_ROUNDS   number of rounds (default 2)
//	HIGHWATER_DISKFULL_FS       ext4, xfs or both (default ext4)
//
// The tests are skipped if server/systest/harness/device is unavailable.
package diskfull
