// Package memdisk is a disk for tests of machines: a data directory in memory that does at once, and for good, what it is told.
//
//	machine --Effect--> Disk.Do --> Event: the completion, which the test gives back when it likes
//
// What it does not do: fail, tear or forget. That is sim/disk, which the core may not know.
package memdisk
