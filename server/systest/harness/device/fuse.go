package device

import (
	"errors"
	"fmt"
	"io"
	"log"
	"os"
	"strconv"
	"strings"
	"syscall"

	"github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"
)

// fileName is the prefix of the backing file's name. The boot number follows it.
const fileName = "boot-"

// maxWrite bounds one request, in bytes: the kernel sends larger ones in parts.
const maxWrite = 1 << 20

// server exposes an image as a FUSE file. Each boot uses a different file, so that cached pages and requests cannot
// leak into the next boot.
type server struct {
	fuse.RawFileSystem
	image   *image
	fuseDir string
}

// serve mounts the FUSE file system on dir.
func serve(m *image, dir string) (*server, error) {
	// If a child process inherited the descriptor, the file system would stay alive and its users would stay blocked.
	fd, err := unix.Open("/dev/fuse", unix.O_RDWR|unix.O_CLOEXEC, 0)
	if err != nil {
		return nil, fmt.Errorf("open /dev/fuse: %w", err)
	}
	options := fmt.Sprintf("fd=%d,rootmode=40000,user_id=%d,group_id=%d,max_read=%d",
		fd, os.Geteuid(), os.Getegid(), maxWrite)
	if err := unix.Mount(Prefix, dir, "fuse."+Prefix, unix.MS_NOSUID|unix.MS_NODEV, options); err != nil {
		return nil, fmt.Errorf("mount the device's file: %w", errors.Join(err, unix.Close(fd)))
	}
	s := &server{RawFileSystem: fuse.NewDefaultRawFileSystem(), image: m, fuseDir: dir}
	requests, err := fuse.NewServer(s, fmt.Sprintf("/dev/fd/%d", fd), &fuse.MountOptions{
		Name: Prefix, MaxWrite: maxWrite, MaxBackground: 64, DisableXAttrs: true, DisableSplice: true,
		Logger: log.New(io.Discard, "", 0), // it would log every I/O error after a power loss
	})
	if err != nil {
		return nil, fmt.Errorf("serve the device's file: %w",
			errors.Join(err, unix.Unmount(dir, unix.MNT_DETACH), unix.Close(fd)))
	}
	go requests.Serve()
	return s, nil
}

// close cuts the power, aborts the FUSE connection and unmounts. Processes that have the file open get I/O errors.
func (s *server) close() error {
	s.image.shutDown()
	if err := unix.Unmount(s.fuseDir, unix.MNT_DETACH|unix.MNT_FORCE); err != nil {
		return fmt.Errorf("unmount the device's file: %w", err)
	}
	return nil
}

// node returns the inode number of a boot's backing file.
func node(boot int) uint64 { return fuse.FUSE_ROOT_ID + uint64(boot) }

func (s *server) attr(id uint64, a *fuse.Attr) {
	a.Ino, a.Mode, a.Nlink = id, syscall.S_IFDIR|0o700, 2
	if id != fuse.FUSE_ROOT_ID {
		a.Mode, a.Nlink, a.Size = syscall.S_IFREG|0o600, 1, uint64(s.image.size)
		a.Blocks, a.Blksize = a.Size/Sector, 4096
	}
}

// Lookup resolves the name of a boot's backing file.
func (s *server) Lookup(_ <-chan struct{}, h *fuse.InHeader, name string, out *fuse.EntryOut) fuse.Status {
	number, ours := strings.CutPrefix(name, fileName)
	boot, err := strconv.Atoi(number)
	if h.NodeId != fuse.FUSE_ROOT_ID || !ours || err != nil || boot <= 0 {
		return fuse.ENOENT
	}
	out.NodeId = node(boot)
	s.attr(out.NodeId, &out.Attr)
	return fuse.OK
}

// GetAttr reports the device size.
func (s *server) GetAttr(_ <-chan struct{}, in *fuse.GetAttrIn, out *fuse.AttrOut) fuse.Status {
	s.attr(in.NodeId, &out.Attr)
	return fuse.OK
}

// SetAttr ignores timestamp updates and rejects size changes.
func (s *server) SetAttr(_ <-chan struct{}, in *fuse.SetAttrIn, out *fuse.AttrOut) fuse.Status {
	if _, ok := in.GetSize(); ok {
		return fuse.EPERM
	}
	s.attr(in.NodeId, &out.Attr)
	return fuse.OK
}

// Open disables kernel caching, so that every request of the loop device reaches the image.
func (s *server) Open(_ <-chan struct{}, in *fuse.OpenIn, out *fuse.OpenOut) fuse.Status {
	if in.NodeId == fuse.FUSE_ROOT_ID {
		return fuse.Status(syscall.EISDIR)
	}
	out.OpenFlags = fuse.FOPEN_DIRECT_IO
	return fuse.OK
}

func bootOf(h *fuse.InHeader) int { return int(h.NodeId - fuse.FUSE_ROOT_ID) }

// Read handles a device read.
func (s *server) Read(_ <-chan struct{}, in *fuse.ReadIn, p []byte) (fuse.ReadResult, fuse.Status) {
	if n := s.image.size - int64(in.Offset); int64(len(p)) > n {
		p = p[:max(0, n)]
	}
	if !s.image.read(bootOf(&in.InHeader), p, int64(in.Offset)) {
		return nil, fuse.EIO
	}
	return fuse.ReadResultData(p), fuse.OK
}

// Write handles a device write.
func (s *server) Write(_ <-chan struct{}, in *fuse.WriteIn, p []byte) (uint32, fuse.Status) {
	switch {
	case int64(in.Offset)+int64(len(p)) > s.image.size:
		return 0, fuse.Status(syscall.EFBIG)
	case !s.image.write(bootOf(&in.InHeader), p, int64(in.Offset)):
		return 0, fuse.EIO
	}
	return uint32(len(p)), fuse.OK
}

// Fsync handles a device cache flush.
func (s *server) Fsync(_ <-chan struct{}, in *fuse.FsyncIn) fuse.Status {
	if !s.image.flush(bootOf(&in.InHeader)) {
		return fuse.EIO
	}
	return fuse.OK
}

// Flush is sent on close and does nothing.
func (s *server) Flush(<-chan struct{}, *fuse.FlushIn) fuse.Status { return fuse.OK }
