//go:build mutants

package backup

import (
	"testing"

	"github.com/highwater-log/highwater/core/mutant"
)

// failures counts the wrong results of a script, in place of failing the test.
type failures struct {
	*testing.T
	count int
}

func (f *failures) Errorf(string, ...any) { f.count++ }

func TestMutants_LoseARace(t *testing.T) {
	defer mutant.Enable(mutant.None)
	for _, m := range mutant.DetectedBy(mutant.BackupTests) {
		mutant.Enable(m)
		f := &failures{T: t}
		for _, race := range races {
			race(f)
		}
		if f.count == 0 {
			t.Errorf("%v has survived", m)
		}
	}
}
