//go:build mutants

package broker

import (
	"testing"

	"github.com/highwater-log/highwater/core/mutant"
)

func TestMutants_PurgeTooMuch(t *testing.T) {
	defer mutant.Enable(mutant.None)
	for _, m := range mutant.DetectedBy(mutant.BrokerTests) {
		mutant.Enable(m)
		if trashAfterPurge(t, 10, 70) == newestAndEmpty {
			t.Errorf("%v has survived: the newest deleted topic is still kept", m)
		}
	}
}
