// Package dirlayout encodes the list of a broker's data directories and their shards
// (docs/internals/design/storage.md#shards-and-directories). The registration records of the metadata log carry it in a
// tagged field:
//
//	uint16           event.Layout.Hashed
//	compact string   event.Layout.Cordoned
//	compact array    for each directory: its path as a compact string, then a compact array of one-byte shard numbers
package dirlayout
