// Package reference compares a simulated cluster with a small reference model (ADR 0032).
//
// The model holds every batch that a leader appended, every metadata image, and the successive states of every
// replica. Each state change is checked against the protocol's rules when it happens. Each response must then be the
// right one for some image and some replica state that existed between its request and itself.
//
// Package property states what is checked, and docs/internals/invariants.md lists the files that check each property.
//
// Logs of internal topics are not modelled. Nor are the contents of compacted batches, or a log after unrepairable
// damage or an unclean election; package check covers those.
package reference
