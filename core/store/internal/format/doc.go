// Package format holds the low-level on-disk encodings of core/store: the checksummed envelope around control and
// index files, little-endian fields, and the descriptor of a direct write. It keeps no state and does no I/O.
package format
