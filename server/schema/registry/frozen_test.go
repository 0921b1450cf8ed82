package registry

import (
	"fmt"
	"testing"

	"github.com/highwater-log/highwater/core/coretest/golden"
)

func TestRecords_AreFrozen(t *testing.T) {
	golden.Frozen(t, "testdata/frozen.txt", fmt.Sprintln("kinds", kindSchema, kindSubject, kindLastID)+
		golden.Fields("json", recordKey{}, storedSchema{}, subject{}))
}
