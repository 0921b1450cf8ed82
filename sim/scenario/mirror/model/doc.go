// Package model checks the rules of docs/operating/mirroring.md that depend on what one broker knows.
//
// It decides from what a state machine has been told, and never from the timing of a client, so it needs no waivers and
// works with any source.
//
//	controller.go   the controller's decisions about mirrors
//	offsets.go      what a group coordinator does with a copied offset
//	rate.go         the bytes per second that a broker fetches
//	requests.go     what clients may see and change
//
// The model parses a mirror's configs itself (definition.go). It does not predict the requests of core/mirror. Package
// mirror checks their outcome.
package model
