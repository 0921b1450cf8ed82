// Package model compares each step of a cluster's mirrors with what docs/operating/mirroring.md promises.
//
// It decides from what a state machine has been told, and never from the timing of a client, so it needs no waivers and
// works with any source. It checks both directions: a request must be justified, and one that is due must be sent.
// It follows core/mirror closely, so a deliberate change there needs one here. The time and order of requests are an
// invariant (mirror-schedule) instead of a prediction, because the model needs them to check the promises.
//
//	link.go, copy.go, fetch.go, report.go   a leader's fetches, appends, trims, rate and reported progress
//	round.go, topics.go, groups.go          the coordinator's topics, configs, group offsets, status and promotion
//	controller.go                           the controller's decisions about mirrors
//	offsets.go                              what a group coordinator does with a copied offset
//	requests.go                             what clients may see and change
//
// The model parses a mirror's configs itself (definition.go). It shares the encodings of checkpoints and origins, and
// the table of topic configs, with the broker. It has no memory limit, because no run reaches the broker's.
package model
