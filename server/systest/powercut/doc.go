// Package powercut tests the real binary under load on a real file system whose device repeatedly loses power.
//
//	ledger --> highwater serve --> ext4, xfs --> device --X  power loss, SIGKILL
//	                                               |
//	           log verify, highwater serve <-- mount, file system journal replay
//	ledger: no acknowledged record is lost, duplicated, moved or reordered
//
// Power is lost under load, during recovery from a previous power loss, or during recovery from a SIGKILL, which
// reads unflushed data (WAL10). The seed selects the device request that is interrupted and the unflushed sectors
// that survive. One time in four the disk fails shortly before the process, so that the broker sees I/O errors.
//
// Optionally, two rounds in three also copy the surviving directory and damage one block (server/systest/damage). A
// broker on that copy must serve every acknowledged record or report an error.
//
// To validate the harness, two tests check that it detects a device that drops flushes and a broker that acknowledges
// before flushing.
//
// The flags -cuts and -fs set the number of power losses and the file systems. TEST_SEED repeats a run.
//
// The tests are skipped without root, FUSE and loop devices. trace_test.go is a weaker check that needs only strace.
package powercut
