// Package check verifies a client history in O(n log n). It needs no search, because offsets give the order of
// appends.
//
//	ops --by partition--> offset -> value --+--> bindings   one value per offset, one offset per value
//	                                        +--> order      later calls get later offsets
//	                                        +--> reads      contiguous and below the high watermark
//	                                        +--> start      monotonic, and no higher than requested
//	                                        +--> final      every acknowledged value is still present
//
// A violation names its property; package property states them all.
//
// Partitions are identified by topic ID, so a re-created topic is a different log. The checks of transactions use
// topic names, and follow the anomalies of Jepsen's Kafka workload. Package model cross-checks small windows by search.
//
// Start reading at check.go.
package check
