// Package relay carries VerifyTxn to transaction coordinators and WriteMarker to partition leaders, so that their
// senders need not know where those run. It does the same for each ShareOp, and passes a QueryTxn to all
// transaction coordinators. Each worker has a Relay.
//
//	sender --> relay ----------------------------------------> coordinator or shard on this broker
//	             +-- one RelayTxn per turn --> relay of worker 0 --> coordinator or shard on that broker
//
// The relay never retries. Verifications and markers travel on separate connections, because a verification may wait
// for the markers of the previous transaction.
//
// Invariants:
//
//	RL-1  Each request gets exactly one result.
//	RL-2  Markers from one relay reach a partition in the order sent, or not at all. A delayed copy of a marker
//	      therefore cannot end a later transaction with the same producer epoch.
//
// Start reading at relay.go, then remote.go.
package relay
