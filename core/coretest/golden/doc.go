// Package golden compares what code says with what a person has read and found right: files in testdata, and walks of machines by hand.
//
//	                      +--> the same: the test passes
//	what is said now -----+
//	      |               +--> something else: the test fails and shows it
//	      |                                  |
//	testdata/*.txt <------- -update ---------+   and the difference is reviewed like code
//
// Only tests import it. Start reading at script.go.
package golden
