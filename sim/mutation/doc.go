// Package mutation measures how well the simulator finds bugs. It enables a mutant (a deliberate bug) in the broker
// and counts the seeds until a checker fails.
//
//	sweep with the mutant --> first black-box failure --> rerun without it --passes--> mutant killed
//	                                                                       \--fails---> real bug
//
// Only black-box checkers can kill a mutant: those whose property has KillsMutants set. Assertions in the core catch
// many mutants sooner and are reported separately.
//
// The budget is a number of seeds, taken in order, so the result is the same on every machine.
//
// Mutants can be enabled only in builds with the "mutants" tag. The caller supplies the switch as Config.Enable.
//
// Hand-written mutants arrive together with the checkers that kill them. For an independent measure, Edits generates
// mutants from the source, and cmd/mutate builds and sweeps a sample of them to give a Score.
package mutation
