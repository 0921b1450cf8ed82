package container

import (
	"flag"
	"os"
	"path/filepath"
	"testing"

	"github.com/highwater-log/highwater/core/coretest/testsize"
	"github.com/highwater-log/highwater/server/systest/harness/cache"
	"github.com/highwater-log/highwater/server/systest/harness/target"
)

var imageDir = flag.String("image", "", "keep the image in this directory, and use the one that is already there")

func TestMain(m *testing.M) {
	flag.Parse()
	if *imageDir != "" {
		os.Exit(m.Run())
	}
	*imageDir = target.Value(os.MkdirTemp("", "highwater-image-"))
	code := m.Run()
	os.RemoveAll(*imageDir)
	os.Exit(code)
}

// startWithImage starts a container that has docs/deploy in /opt/deploy, the image of its Dockerfile in /opt/images,
// and that image's binary in its PATH. Only the first call builds the image.
func startWithImage(t *testing.T) *Container {
	t.Helper()
	testsize.Require(t, testsize.Nightly, "installs Debian, and builds the image")
	c := Start(t)
	binary := filepath.Join(*imageDir, "highwater")
	if _, err := os.Stat(binary); err != nil {
		Install(t, "buildah", "buildah")
		Install(t, "busybox", "busybox-static")
		target.Must(t, os.MkdirAll(*imageDir, 0o755))
		cache.Run(t, "", "bash", "testdata/image.sh", "../../..", *imageDir)
	}
	c.Copy(t, binary, "/usr/local/bin")
	c.Copy(t, filepath.Join(*imageDir, "highwater.tar"), "/opt/images")
	c.Copy(t, filepath.Join(*imageDir, "pause.tar"), "/opt/images")
	c.Copy(t, "../../../docs/deploy", "/opt")
	return c
}
