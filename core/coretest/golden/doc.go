// Package golden compares test output with reviewed files in testdata, and runs data-driven scripts against state
// machines (see Scripts). Run a test with -update to rewrite its files, and review the diff like code. What a
// release has promised can only grow (see Frozen). Only tests import this package.
package golden
