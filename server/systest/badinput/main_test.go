package badinput

import (
	"os"
	"testing"

	"github.com/highwater-log/highwater/server/systest/harness/process"
)

// highwater is the path of the binary under test.
var highwater string

func TestMain(m *testing.M) { os.Exit(process.Main(m, &highwater)) }
