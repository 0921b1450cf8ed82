// Package diskfull tests the real binary on a small file system that repeatedly fills up under load.
//
//	filler topic and file --> little free space --> produce --> /readyz: full --> reads still work
//	                                                                                   |
//	no loss or duplicates <-- writes resume without a restart <-- delete the filler topic or file
//
// In some rounds the broker is killed and restarted while the disk is full.
//
// The flags -rounds and -fs set the number of rounds and the file systems.
//
// The tests are skipped if server/systest/harness/device is unavailable.
package diskfull
