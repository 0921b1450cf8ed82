// Package shrink minimizes a failing plan to few operations and faults that reproduce the failure.
//
// A candidate is kept only if its failure has the same signature (fault.Verdict.Signature). Accepting any failure
// would drift to a different bug.
//
// A generated fault fires after a number of events, and an operation starts after its predecessor, so deleting one
// line moves all later ones and usually hides the bug. The shrinker therefore first pins every line to the simulated
// time at which it happened. It then deletes related lines together, such as all operations of one client, and the
// rest by delta debugging (Zeller and Hildebrandt, 2002). When no deletion succeeds, it tries them again under
// slightly different schedules (fault.Plan.Nearby), because a line may matter only for its effect on timing.
package shrink
