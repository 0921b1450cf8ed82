// Mutate measures how many mechanically generated bugs the simulator finds. It is a development tool, which
// `make mutation-score` runs in the root of the repository.
//
//	core/ --mutation.Edits--> sample --go build -overlay--> sim sweep --> killed, survived or unchanged
//	                                          \--> not compiling
//
// It never modifies the source. The results are saved after each mutant, and a later run of the same build and seeds
// reuses them. The exit code is 0 whatever the score, and 1 if it could not be measured.
package main
