package container

import (
	"testing"

	"github.com/highwater-log/highwater/core/coretest/testsize"
)

func TestContainer(t *testing.T) {
	testsize.Require(t, testsize.Nightly, "installs Debian")
	c := Start(t)
	c.Copy(t, "container.sh", "/opt/copied")
	if got := c.Run(t, "cat /proc/1/comm; stat -c %U /opt/copied/container.sh"); got != "systemd\nroot" {
		t.Errorf("process 1 and the owner of a copied file are %q, want systemd and root", got)
	}
	if _, err := c.Try(t.Context(), "false; true"); err == nil {
		t.Error("a script passed although its first command failed")
	}
}
