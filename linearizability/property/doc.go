// Package property lists the properties that the checkers of histories and of simulated runs verify. It is their only
// declaration: failures, plans, timelines, mutation tests and docs/reference/invariants.md all use its table.
//
// To add a property, give it a Name and a row in table.go, count and report it in a checker, and run
// `go test ./core -run TestInvariants -update`.
//
// The package checks nothing itself, and imports no other package of the project.
package property
