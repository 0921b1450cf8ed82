// Package reference compares a simulated cluster with a small reference model
// (docs/internals/design/simulator.md#checkers).
//
// The model holds every metadata image, and the successive states that package ledger has recorded for every
// replica. Each state change is checked against the protocol's rules when it happens. Each response must then be the
// right one for some image and some replica state that existed between its request and itself.
//
// Package property states what is checked, and docs/reference/invariants.md lists the files that check each property.
//
// Logs of internal topics and logs with transactions are not modelled, nor are the contents of compacted batches;
// package check covers those. After an unclean election, the model follows the new branch.
package reference
