// Package clusterstate declares each kind of state that a cluster has, and how each method of recovery carries it
// (docs/internals/design/recovery.md#what-a-recovery-carries).
//
//	record types, config resources, internal topics --a test requires a kind for each--> Kinds
//	Kinds --> the table in docs/operating/copied-state.md
//	      --> what commands say that they leave out
//	      --> the test on real brokers in server/systest/mirror
//
// To add state, name its storage in a row of kinds.go, or add a row. Then run the tests with -update.
//
// The package copies nothing. Start with kinds.go.
package clusterstate
