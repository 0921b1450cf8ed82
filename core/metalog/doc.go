// Package metalog keeps the metadata log of one member of the quorum: it carries out on a core/store what core/raft decides.
//
//	other members                              the active controller of this broker
//	  |  ^                                        | Append          ^ Read: committed batches
//	  v  |                                        v                 |
//	+------------------------------- Log ------------------------------------+
//	|  Question, Answer ---> core/raft ---> orders: persist, append, cut,     |
//	|                          ^                    send, high watermark      |
//	|                          |                       |                      |
//	|        what is durable by now <---- core/store <-+                      |
//	+------------------------------------------------------------------------+
//
// Life of a record: the leader appends it, and its store flushes it with the frame of the turn. Followers have asked for it before it was
// there: their fetches were held back, and are answered as soon as the log grows. They append, flush, and ask again, which says that they have
// it. When the machine has moved the high watermark over it, Read gives it, here as at the leader.
//
// Epoch and vote are in the hard state of the store (WAL7), the log is a partition like any other.
//
// Laws:
//
//	ML-1  Orders are carried out in their order, and before the machine is told anything else. (by construction)
//	ML-2  A fetch is answered once, and not before there is news or its time is over.
//	ML-3  Records of another member are taken only as a continuation of this log, whole and verified, under epochs up to the present one.
//
// What it does not do: it knows nothing of what the records say, but for the control records (marks.go). Who owns the image writes its snapshots
// (snapshot.go has the picture), and this package keeps them, sends them, and lets the log begin behind them.
//
// Start reading at metalog.go, then carry.go; serve.go is the leader's side of a fetch.
package metalog
