// Package fileerrors fails each kind of operation on each kind of file under real brokers, ends the fault, and checks
// that the cluster becomes healthy by itself and has every acknowledged record.
//
//	test --- starts --> broker with a seccomp filter
//	  ^                   | each system call on a file
//	  +-- notification ---+   the test lets it continue, or makes it fail
//
// A run without faults lists the pairs of operation and file that a broker uses while it starts, runs and stops. The
// matrix has a case for each of them, for each class of errors, on one broker and on all. TEST_SIZE=nightly runs all
// cases, and a smaller size a fixed few. -cases selects others.
//
// The suite needs Linux 5.5, and no root. It uses the posix disk loop, because the filter cannot see io_uring.
package fileerrors
