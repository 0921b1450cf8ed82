// Package remedy finds changes with which a cluster file misses none of its expectations.
//
//	add brokers --> choose voters --> change topics --> format, parse and analyze the changed file
//	     ^------------------------- if it still misses ---------------------------'
//
// The steps of a remedy belong together: one alone may only exchange a loss for a stall. The search adds as few brokers
// as it can, and never lowers an expectation. It simulates nothing; the caller sweeps Remedy.Result. Start reading at
// Find.
package remedy
