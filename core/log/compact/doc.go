// Package compact decides when a log is compacted and which records remain. It does no I/O: core/shard feeds it
// batches, and core/store writes and swaps the files.
//
//	start               Clean                   End        high watermark
//	  [ one record per key | dirty: mapped by Scan | left alone ... | ... )
//	  \______________ passed to Filter ___________/
//
// Plan chooses a range. A Pass then scans its dirty part to find the latest offset of each key, and filters the log
// from its start, one group of segments at a time (GroupEnd). If the key map fills, the pass ends at that offset and a
// later one continues.
//
// The output covers the same offsets as the input. A batch that loses some records keeps its header, and a run of
// batches that lose all becomes one filler. The following always remain:
//
//   - the last record of the range, because a consumer crosses a gap only when a record follows it;
//   - the headers of each live producer's last batches, from which a new replica derives producer state;
//   - a tombstone, until delete.retention.ms after the pass that removed the values it deletes;
//   - a marker, while a record of its transaction remains or it is a live producer's last, and then like a tombstone.
//
// Records of aborted transactions are removed and displace nothing. A pass ends at or below the last stable offset.
//
// Sources: Kafka's LogCleaner; KIP-58 (minimum lag), KIP-354 (maximum lag), KIP-534 (tombstone retention);
// docs/internals/design/storage.md#compaction.
package compact
