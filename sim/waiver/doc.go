// Package waiver records what the faults of a simulated run may have destroyed
// (docs/internals/design/simulator.md#the-ledger-and-waivers).
//
//	fault takes effect --Issue--> Set <--Find-- cluster.Report <--violation and scopes-- checker
//
// The injector issues a waiver when a fault takes effect, and may close it when the cluster has recovered. A checker
// reports every violation, with the scopes in which a loss would explain it. The violation is waived if one of them
// overlaps a waiver. A violation without a scope is never waived.
//
// The package does not know the faults or the properties. Start with waiver.go.
package waiver
