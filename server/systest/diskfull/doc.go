// Package diskfull tests the real binary on a small file system that repeatedly fills up under load.
//
//	filler topic and file --> little free space --> produce --> /readyz: full --> reads still work
//	                                                                                   |
//	no loss or duplicates <-- writes resume without a restart <-- delete the filler topic or file
//
// In some rounds the broker is killed and restarted while the disk is full.
//
// Other tests fill a disk with generated loads, restart the broker, read everything in a group and delete the topic.
//
// The flags -rounds, -shapes and -fs set the number of rounds, the number of loads and the file systems.
//
// The tests are skipped if server/systest/harness/device is unavailable.
package diskfull
