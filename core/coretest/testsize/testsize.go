// Package testsize tells a test how much work to do, and which seed to use. Only tests and their harness import it.
//
//	TEST_SIZE=short     the default, and the size of make test; a test takes at most 5 seconds
//	TEST_SIZE=ci        the size of .ci/run and make system
//	TEST_SIZE=nightly   the size of make nightly
//	TEST_SEED=N         repeats the random choices of a test that printed this seed
//
// Each size runs every test of the smaller sizes. Go's test cache sees only the variables that are read while a test
// runs, so call this package from the test, and not from TestMain or an initializer alone.
package testsize

import (
	"fmt"
	"math/rand/v2" //pure:ok chooses a seed, test-only code
	"os"           //pure:ok the environment is read, test-only code
	"slices"
	"strconv"
)

// Size is the amount of work that tests do. Sizes are ordered.
type Size int

// The sizes, from the smallest.
const (
	Short Size = iota
	CI
	Nightly
)

func names() []string { return []string{"short", "ci", "nightly"} }

// String returns the value of TEST_SIZE that selects s.
func (s Size) String() string { return names()[s] }

// T is the subset of testing.TB that this package uses.
type T interface {
	Helper()
	Logf(format string, args ...any)
	Fatalf(format string, args ...any)
	Skipf(format string, args ...any)
}

// Current returns the size that TEST_SIZE selects. It panics on an unknown value, so that a misspelt size cannot pass
// by running fewer tests.
func Current() Size {
	name := os.Getenv("TEST_SIZE")
	if name == "" {
		return Short
	}
	i := slices.Index(names(), name)
	if i < 0 {
		panic(fmt.Sprintf("TEST_SIZE is %q, but must be one of %q", name, names())) //pure:ok test-only code
	}
	return Size(i)
}

// AtLeast reports whether the current size is least or larger.
func AtLeast(least Size) bool { return Current() >= least }

// Pick returns the argument that belongs to the current size.
func Pick[V any](short, ci, nightly V) V { return []V{short, ci, nightly}[Current()] }

// Require skips the test unless the current size is least or larger. reason says what makes the test slow.
func Require(t T, least Size, reason string) {
	t.Helper()
	if !AtLeast(least) {
		t.Skipf("needs TEST_SIZE=%s: %s", least, reason)
	}
}

// Seed returns TEST_SEED, or a random seed if that is not set. It logs the seed.
func Seed(t T) uint64 {
	t.Helper()
	seed := uint64(rand.Uint32())
	if text := os.Getenv("TEST_SEED"); text != "" {
		var err error
		seed, err = strconv.ParseUint(text, 10, 64)
		if err != nil {
			t.Fatalf("TEST_SEED is %q, but must be an unsigned integer", text)
		}
	}
	t.Logf("TEST_SEED=%d", seed)
	return seed
}
