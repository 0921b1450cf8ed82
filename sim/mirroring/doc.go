// Package mirroring simulates a mirror between two clusters of three brokers, on one clock and one thread.
//
//	producers, a group --> source (world.External) <--- link ---> target (world.External) <-- operator, readers
//	                          |                     delays, outages    |
//	                          +--> history of committed records -------+--> checkers
//
// Brokers of both clusters crash, lose power, pause and are cut off. The seed also selects a Scenario. The target's
// requests pass through server/mirror/protocol and real protocol bytes. Each cluster has the checkers of
// check.External, and the pair is checked for the mirroring properties of package property.
//
// A run depends only on its seed. `highwater sim` runs it as the profile fault.Mirror. Start with scenario.go.
package mirroring
