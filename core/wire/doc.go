// Package wire implements Kafka's primitive encodings (flexible versions only) for the metadata log and internal
// topics.
//
//	int8 .. int64, uint16, uint32   big-endian
//	bool                            one byte, 0 or 1
//	uvarint                         7 bits a byte, low first, at most 5 bytes (32 bits)
//	varint, varlong                 zigzag, then as uvarint, of 32 and 64 bits
//	compact string, bytes, array    uvarint of length + 1, 0 for null; then the content
//	uuid                            16 bytes
//	tagged fields                   uvarint count; each: uvarint tag (ascending), uvarint size, content
//
// Reader is strict: it rejects non-minimal varints, bools other than 0 and 1, unsorted tags and lengths beyond the
// input. Errors are sticky and later reads return zero, so a decoder needs only one check at the end.
//
// An array length is accepted only if that many elements could fit in the remaining input. A decoder that allocates
// by the returned length therefore uses memory proportional to its input, even for nested arrays.
//
// Sources: Kafka's protocol guide; KIP-482 (compact types and tagged fields).
package wire
