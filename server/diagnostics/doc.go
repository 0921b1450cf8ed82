// Package diagnostics answers queries about one broker process: its clients, configuration, metrics, profiles and
// recent events. It also keeps the reports of canaries for `highwater cluster status`.
//
//	server/admin -----Diagnose, ReportCanary------> connection's reader --Query--> Service --> Sources (server/node)
//	             <---------- JSON or text, compressed ----------------------------+
//
// A query arrives on a client listener, so it has that listener's TLS and authentication. The connection's reader
// answers it without the event loops. A broker whose loops have stalled, or that has not joined its cluster, therefore
// still responds.
//
// Invariants:
//
//	DG-1  A result holds no part of a record and no secret. (by construction)
//	DG-2  A query is authorized before any work is done for it. (by construction)
//	DG-3  The queries in progress, the size of a result, the rate of large results and the stored reports are
//	      bounded. (by construction)
//
// The package does no network I/O and changes nothing in the cluster.
//
// Start reading at query.go, then service.go.
package diagnostics
