// Package fuzz is the law for decoders of foreign bytes: what disks and sockets hand over, files that people write, and
// command lines. Fuzz targets of all packages call it; nothing that is shipped does.
//
//	                +--> an error that says what is wrong
//	input --Decode--+
//	                +--> a value --Encode--> bytes --Decode--> the same value
//
// Laws:
//
//	Z-1  Any input is decoded or refused. No decoder panics, and none lets foreign bytes break a law of its package.
//	Z-2  Decoding takes at most so many bytes of memory for each byte of input, and a constant beside them.
//	Z-3  What decodes, is encoded and decoded again, is the same.
//
// The target of a decoder is a Decoder value and its seeds, which real encoders make:
//
//	f.Fuzz(func(t *testing.T, p []byte) { hardState.Judge(t, p) })
//
// What it does not judge is time: a test must not depend on how busy its machine is.
//
// Start reading at decoder.go. docs/testing/fuzzing.md lists the targets.
package fuzz
