package device

import (
	"errors"
	"fmt"

	"golang.org/x/sys/unix"
)

// maxAttachAttempts limits retries when another process takes the free loop device first.
const maxAttachAttempts = 50

// withLoop calls use with a new loop device backed by path. The device then detaches, as soon as no mount uses it.
func withLoop(path string, use func(name string) error) error {
	file, err := unix.Open(path, unix.O_RDWR|unix.O_CLOEXEC, 0)
	if err != nil {
		return fmt.Errorf("open %s: %w", path, err)
	}
	defer func() { _ = unix.Close(file) }() // the loop device holds it now
	control, err := unix.Open("/dev/loop-control", unix.O_RDWR|unix.O_CLOEXEC, 0)
	if err != nil {
		return fmt.Errorf("open /dev/loop-control: %w", err)
	}
	defer func() { _ = unix.Close(control) }() // nothing was written
	config := &unix.LoopConfig{Fd: uint32(file), Size: Sector}
	config.Info.Flags = unix.LO_FLAGS_AUTOCLEAR | unix.LO_FLAGS_DIRECT_IO
	copy(config.Info.File_name[:], path)
	for range maxAttachAttempts {
		n, err := unix.IoctlRetInt(control, unix.LOOP_CTL_GET_FREE)
		if err != nil {
			return fmt.Errorf("find a free loop device: %w", err)
		}
		name := fmt.Sprintf("/dev/loop%d", n)
		fd, err := unix.Open(name, unix.O_RDWR|unix.O_CLOEXEC, 0)
		if err != nil {
			return fmt.Errorf("open %s: %w", name, err)
		}
		err = unix.IoctlLoopConfigure(fd, config)
		if err == nil {
			return errors.Join(use(name), unix.Close(fd))
		}
		_ = unix.Close(fd) // we did not get this device
		if !errors.Is(err, unix.EBUSY) {
			return fmt.Errorf("attach %s to %s: %w", path, name, err)
		}
	}
	return fmt.Errorf("no loop device is free after %d attempts", maxAttachAttempts)
}
