// Package sweep runs many simulations: a range of seeds in parallel (sweep.go), or one small scenario once for every
// possible crash point (enumerate.go).
//
//	seeds --> worker --plan--> ---world.Run---- --> Result --+
//	      \-> worker --plan--> ---world.Run---- --> Result --+--> in seed order --> Config.OnResult
//
// Runs share no state. Results are delivered in seed order, so the output does not depend on the number of cores.
package sweep
