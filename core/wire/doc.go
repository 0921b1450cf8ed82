// Package wire implements Kafka's primitive encodings (flexible versions only) for the metadata log and internal
// topics, and on top of them the encoding of Highwater's own messages.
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
// Marshal and Unmarshal encode a Struct (docs/internals/design/interfaces.md#typed-operations):
//
//	struct    for each field: uvarint number (ascending, from 1), value
//	value     uvarint size, content; empty content is the zero value
//	content   an integer as a varlong, a bool, a uuid, the bytes of a string, a struct, a list or a union
//	list      compact array of values
//	union     compact string with the name of a type, struct
//
// A decoder skips unknown fields, and leaves missing ones zero. So a field may be added or removed, but its number must
// never get another meaning.
//
// Sources: Kafka's protocol guide; KIP-482 (compact types and tagged fields).
package wire
