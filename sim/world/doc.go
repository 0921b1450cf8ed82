// Package world runs plans. Run gives a plan its cluster, its clients, its scenarios and its checkers, injects each
// fault when its trigger fires, and returns the verdict that `highwater sim replay` prints.
//
//	         +--> config.go ----> cluster.Cluster <-- triggers.go: the faults
//	plan ----+--> scenarios.go -> scenario.Run        phase.go: the clients and the phases ----> Result
//	         +--> check.Attach
//
// A run has these phases:
//
//	chaos   clients work while faults are injected
//	heal    faults stop, crashed nodes restart, clients finish, metadata converges and replicas catch up; then each
//	        scenario may interrupt it with a liveness phase, such as an outage in which clients must progress
//	stop    clean shutdown, then a power loss that drops all unflushed data (there must be none)
//	rejoin  with several nodes, they converge again; Header.NoFinalRestart skips stop and rejoin
//	read    a final client reads every log
//
// A plan always produces the same digest. Generate returns the plan of a seed. Start reading at run.go.
package world
