// Package device provides a block device that can lose power, with a real file system on it. Only tests use it.
//
//	process --> ext4, xfs --> /dev/loopN --> FUSE file --write--> cache      visible to reads
//	                                              |                 | flush
//	                                              +--fsync------->  v
//	                          power loss: some cached sectors --> medium     visible after the next boot
//
// New creates and mounts a file system. Arm schedules a power loss, or LosePower triggers one immediately. All
// requests then block, so that no process can react to an error that it would never see on a machine without power.
// The caller kills its processes, calls Release to fail the blocked requests, and remounts with PowerOff and PowerOn.
// Each power-on starts a new numbered boot.
//
// The kernel caches nothing between the file system and the device (FOPEN_DIRECT_IO, and a loop device with direct
// I/O). It turns each flush and each forced unit access into one fsync of the FUSE file, as device_test.go verifies.
// DropFlushes lets tests show that they detect lost data.
//
// MakeUnreadable injects a latent sector error, SetDelay slows or hangs the disk, and Fill uses up its free space.
// The device never tears a sector or fails a write while the power is on.
//
// Every package that creates a Disk must call Main from TestMain, which cleans up mounts and processes.
//
// Start reading at disk.go, then image.go.
package device
