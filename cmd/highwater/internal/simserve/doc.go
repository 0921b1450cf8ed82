// Package simserve implements `highwater sim serve`, which puts a sim/highwatertest cluster on loopback ports. With
// --control, an HTTP endpoint offers the cluster's faults, assertions and timeline in their text forms
// (docs/internals/design/test-tools.md#application-tests).
package simserve
