// Package arm64 tests the binary for linux/arm64 under qemu's user-mode emulation.
//
// The simulator must give the same digests as on the host, and each architecture must read the data of the other.
// Emulation shows neither io_uring nor arm64's weaker memory ordering. The tests need root, and install qemu.
package arm64
