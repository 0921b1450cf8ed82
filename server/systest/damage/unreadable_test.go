package damage

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/highwater-log/highwater/server/systest/harness/device"
)

// unreadable is the harm that no change of a file makes: the disk gives an I/O error for a block, until it is written.
const unreadable = "the block unreadable"

// harm makes the directory that a row is about: a copy, harmed. One with a block that cannot be read lies on a disk of its own.
func (p *past) harm(t *testing.T, r *row, data string) error {
	t.Helper()
	from := p.from(r)
	if r.harm != unreadable {
		if err := Copy(from, data); err != nil {
			t.Fatal(err)
		}
		return r.do(data)
	}
	if reason := device.Missing("ext4"); reason != "" {
		t.Skipf("no block can be made unreadable here: %s", reason)
	}
	bad := p.bad[r.name()]
	if _, err := bad.Read(from); err != nil {
		return err
	}
	d := device.New(t, "ext4")
	if err := os.Symlink(d.Dir, filepath.Dir(data)); err != nil {
		t.Fatal(err)
	}
	if err := Copy(from, data); err != nil {
		t.Fatal(err)
	}
	d.Spoil(t, filepath.Join(data, bad.File), bad.At)
	return nil
}
