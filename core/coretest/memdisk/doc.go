// Package memdisk provides an in-memory disk for state machine tests. Disk.Do executes an effect immediately and
// durably, and returns the completion event for the test to deliver when it chooses.
//
// It injects no faults. sim/disk does, but core packages may not import it.
package memdisk
