// Package mirror is the scenario of the plans that have a mirror. The plan's cluster is the source. A second one, on
// the same clock and thread, is the target.
//
//	the plan's clients --> source <------- link -------> target <-- operator
//	and faults                |       delays, outages       |
//	                          +--> committed records -------+--> checkers
//
// The source has every scenario and checker of an ordinary run. The target has the checkers of package external. Its
// requests pass through server/api/protocol and real protocol bytes. The operator's operations and the target's
// faults are lines of the plan (see fault.MirrorSetup).
//
// Every run ends with a promotion. Unless the plan has one earlier, the operator waits until the source has settled,
// applies the documented remedy to each partition that has stopped, and promotes the mirror. It uses force only if the
// source has lost a partition or has a hanging transaction. The source's history must explain every stop.
//
// With fault.FailbackSetup, a third cluster mirrors the target and is promoted by force, so that the two diverge. At
// the end, the target fails back from it under further faults (failback.go), while its producers, transactions and
// groups keep running (failback_clients.go).
//
// With fault.MirrorSetup.Second, the target has a second mirror, whose source is a table in memory
// (scripted_source.go). Its operator changes its patterns, rate and state at random, and finally deletes it, while
// clients join its groups, change its topics and send invalid or unauthorized requests (second.go). The first mirror
// avoids all of that, so that its copies can be compared with the source's history.
//
// Such a plan also has a third mirror, with a scripted source of its own. It goes through the documented situations one
// at a time, and each must have the promised outcome (walkthrough.go).
//
// Package model checks the administration, permissions, copied offsets and rate of all mirrors, in the target and the
// standby. No checker predicts a mirror's requests (docs/internals/design/simulator.md#checkers).
//
// A request that timed out may take effect at any later time, so the operator keeps checking the mirror's state.
//
// Start with run.go, then operator.go and promotion.go.
package mirror
