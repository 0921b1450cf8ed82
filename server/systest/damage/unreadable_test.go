package damage

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/highwater-log/highwater/server/systest/harness/device"
)

// unreadable is a latent sector error: reads of the block fail until it is overwritten.
const unreadable = "unreadable block"

// prepareDir creates the damaged copy for r at data. For an unreadable block, the copy is on its own test device.
func (p *fixture) prepareDir(t *testing.T, r *row, data string) error {
	t.Helper()
	from := p.sourceDir(r)
	if r.damage != unreadable {
		if err := Copy(from, data); err != nil {
			t.Fatal(err)
		}
		return r.do(data)
	}
	if reason := device.SkipReason("ext4"); reason != "" {
		t.Skipf("test device unavailable: %s", reason)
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
	d.MakeUnreadable(t, filepath.Join(data, bad.File), bad.At)
	return nil
}
