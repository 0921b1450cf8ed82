// Package nvme tests the real binary on Debian's kernels and NVMe driver, in a virtual machine without KVM.
//
//	host    ledger ------+     shell --+     monitor --+        disk images --> mount, highwater serve, ledger check
//	                     | TCP         | serial        |             ^
//	guest   highwater serve --> ext4, XFS, btrfs --> dm-log-writes --> nvme
//
// An NVMe disk has forced unit access (FUA): a durable write makes only itself durable. The loop device of package
// powercut turns such a write into a flush of the whole cache, which would hide a missing flush of other data.
// dm-log-writes records the writes in the order in which they become durable, so each prefix of its log is a disk after
// a power cut.
//
// Other tests unplug a disk and make one report media errors.
//
// The flags -cuts, -kernels and -fs select the size. The tests need root, and install qemu and the file system tools.
// They show nothing about speed or about the firmware of a real drive. Start reading at powercut_test.go.
package nvme
