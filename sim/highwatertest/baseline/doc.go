// Package baseline draws random faults around what an application did in a run without faults.
//
//	run without faults --> highwatertest.Activity --> New --> Draw --> chains of one or two faults
//
// Each chain starts from one of the application's requests. It fails the sender, the broker that serves the request, or
// the request itself, and may then fail the other side or disturb the recovery.
//
// Invariants:
//
//  1. Every fault is optional, ends by itself, and names only what existed in the run without faults.
//  2. Only an instance is killed or gets errors on which clients give up, because only an instance is restarted.
//  3. Equal activity and an equal random source give equal faults.
//
// The package runs no tests and shrinks nothing. It is separate from faultgen, which does, so that the highwater
// command links neither rapid nor package testing. Start reading at Baseline.Draw.
package baseline
