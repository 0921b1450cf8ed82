package logdirs

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
)

// dropCapabilities makes file permissions apply to the calling goroutine, even if it runs as root.
func dropCapabilities(t *testing.T) {
	runtime.LockOSThread() // The thread ends with the goroutine.
	var none [2]unix.CapUserData
	if err := unix.Capset(&unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}, &none[0]); err != nil {
		t.Fatal(err)
	}
}

func TestOpen_InaccessibleFileIsNeitherMissingNorDamaged(t *testing.T) {
	const partition = "b/shard-1/topics/01000000000000000000000000000000-0"
	const segment = partition + "/00000000000000000000"
	stored := []string{
		"a/home/hard-state", "a/home/checkpoint-0", "a/owner", "a/recover-quorum", "a/lock", "b/owner",
		"b/shard-1/reserve", segment + ".log", segment + ".index",
	}
	for _, denied := range append(stored, "a", "a/home", "b/shard-1/topics", partition) {
		t.Run(denied, func(t *testing.T) {
			root := t.TempDir()
			for _, file := range stored {
				path := filepath.Join(root, file)
				if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
					t.Fatal(err)
				}
				if err := os.WriteFile(path, []byte("node.id=1\nnum.shards=3\n"), 0o600); err != nil {
					t.Fatal(err)
				}
			}
			path := filepath.Join(root, denied)
			if err := os.Chmod(path, 0); err != nil {
				t.Fatal(err)
			}
			defer func() { _ = os.Chmod(path, 0o700) }() // The removal of root reports a failure.
			dropCapabilities(t)
			got := place(Config{
				Paths: []string{root + "/a", root + "/b"}, Node: 1, Member: true, Log: slog.New(slog.DiscardHandler),
			})
			if !strings.Contains(got, path+": permission denied") || !strings.Contains(got, "chown -R") {
				t.Errorf("got %q, want an error with %s and the remedy", got, path)
			}
		})
	}
}

func TestOpen_RepeatedFailureLeavesAnInaccessibleShardToRecovery(t *testing.T) {
	for _, c := range []struct {
		denied string
		dirs   []string
		want   error
	}{
		{"a/shard-0/reserve", []string{"a", "b"}, nil},
		{"a/shard-0/reserve", []string{"a"}, fs.ErrPermission},
		{"a/home/reserve", []string{"a", "b"}, fs.ErrPermission},
	} {
		t.Run(fmt.Sprint(c.denied, c.dirs), func(t *testing.T) {
			root := t.TempDir()
			path := filepath.Join(root, c.denied)
			if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, nil, 0o400)); err != nil {
				t.Fatal(err)
			}
			cfg := Config{Node: 1, Member: true, Log: slog.New(slog.DiscardHandler), KeepsFailing: true}
			for _, name := range c.dirs {
				cfg.Paths = append(cfg.Paths, filepath.Join(root, name))
			}
			dropCapabilities(t)
			s, err := Open(cfg)
			if err == nil {
				err = s.Close()
			}
			if !errors.Is(err, c.want) {
				t.Errorf("got error %v, want %v", err, c.want)
			}
		})
	}
}

func TestCheckMetadataAbsent_AllowsAFailedDevice(t *testing.T) {
	d := &dir{}
	d.Path = t.TempDir()
	if err := os.Mkdir(filepath.Join(d.Path, "home"), 0o700); err != nil {
		t.Fatal(err)
	}
	for errno, wantRefusal := range map[unix.Errno]bool{
		unix.EIO: false, unix.EROFS: false, unix.ENODEV: false, unix.ENXIO: false, unix.EACCES: true, unix.EMFILE: true,
	} {
		d.openErr = errno
		if err := d.checkMetadataAbsent(); (err != nil) != wantRefusal {
			t.Errorf("%v: got error %v, want a refusal: %t", errno, err, wantRefusal)
		}
	}
}
