// Package ledger records what happened to every partition of a simulated cluster, internal topics included
// (docs/internals/design/simulator.md#the-ledger-and-waivers). Checkers query it instead of reconstructing the logs.
//
//	           epoch 0      epoch 1
//	root    [0 ....... 40)[40 ... 70)          committed by clean leaders
//	                      \
//	branch                 [40 ...... 90)      epoch 2, after an unclean election
//
// A leader epoch and an offset identify a batch, and each batch knows the path that leads to it. The batches of a
// partition therefore form a tree, and the log of any replica is a path in it. A branch is what the leaders from one
// unclean election to the next have committed.
//
// The cluster gives the ledger each append and trim, each new metadata image, and a shard after each of its steps. From
// those it derives commits, truncations and elections, and tells its Listener which replicas changed.
//
// The ledger checks no property and knows no faults, but it alone decides which losses explain that something
// committed is absent (loss.go). Start with ledger.go.
package ledger
