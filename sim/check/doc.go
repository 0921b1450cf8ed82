// Package check verifies the properties that a simulated run must satisfy under any faults. Package property states
// them, and docs/reference/invariants.md lists the files that check each one.
//
//	plan's header --> table of checkers --applies, attach--> cluster.Hooks --> cluster.Report --> verdict
//
// The table is in checkers.go. Each checker observes the run through cluster.Hooks, and queries package ledger for what
// happened to the logs and what they may have lost. It counts the cases that it checks with Cluster.Count, and those
// that it leaves out with Cluster.Exempt. It reports every violation, with the scopes in which a loss would explain it
// (package waiver). The first one that is not waived fails the run, with the name of the property and a description. No
// checker knows which faults a run has. If an assertion in the core fails, during the run or while recovering a disk
// copy, it is reported under the core's own number.
//
// Checkers never modify the run. They recover copies of disks, so the digest is the same with or without them.
//
// Package external has the checkers that need no plan, package reference the reference model, and package coordinators
// the rules of the coordinators. The cluster and the scenarios check that things happen in time.
//
// Start with run.go and checkers.go. The expensive checks are in recovery.go and log_content.go.
package check
