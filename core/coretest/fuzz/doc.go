// Package fuzz provides the checks shared by all fuzz targets for decoders of untrusted input: disk contents, network
// data, configuration files and command lines. Only tests import it.
//
//	                +--> a descriptive error
//	input --Decode--+
//	                +--> a value --Encode--> bytes --Decode--> the same value
//
// Invariants:
//
//	Z-1  Every input is decoded or rejected. No input causes a panic or an invariant violation.
//	Z-2  Decoding allocates at most a constant plus a fixed multiple of the input size.
//	Z-3  A decoded value is unchanged by encoding and decoding it again.
//
// A fuzz target consists of a Decoder and seeds produced by the real encoder:
//
//	f.Fuzz(func(t *testing.T, p []byte) { hardState.Check(t, p) })
//
// Running time is not checked, because it depends on machine load. docs/reference/fuzz-targets.md lists the targets.
package fuzz
