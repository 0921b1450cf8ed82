package availability

import (
	"os"
	"testing"

	"github.com/highwater-log/highwater/core/coretest/testsize"
	"github.com/highwater-log/highwater/server/systest/harness/device"
	"github.com/highwater-log/highwater/server/systest/harness/process"
)

// highwater is the path of the binary under test.
var highwater string

func TestMain(m *testing.M) {
	os.Exit(device.Main(process.Tests{M: m, Path: &highwater, Size: testsize.CI}))
}
