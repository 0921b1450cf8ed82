// Package trial runs the cluster of a cluster file through one failure, and measures what its topics lose and for how
// long they stall.
//
//	seed --> Case --> create topics --> choose probes --> fail --> repair --> read back --> Result
//	                  (topics.go)       (probe.go)        (failure.go)        (probe.go)    (cause.go)
//
// Partitions with the same settings that the failure strikes in the same way form a class. A probe keeps writing to one
// partition of a class, and its result counts for all topics of that class. The brokers are those of a world.External
// with production timeouts, watched by check.External.
//
// What the probes observe decides whether a topic has lost records or stalled. Only then does cause.go look for a
// setting that explains it. If there is none, the result is a bug in Highwater. The package does not compare results
// with expectations; package report does. A file and a seed always give the same result. Start reading at Run.
package trial
