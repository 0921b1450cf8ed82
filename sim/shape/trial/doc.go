// Package trial runs the cluster of a cluster file through one failure, measures what its topics lose and for how long
// they stall, and compares that with the predictions of package analysis.
//
//	seed --> Plan --> create topics --> choose canaries --> fail --> repair --> read back --> compare --> Result
//	         (plan.go)   (topics.go)    (canary.go)        (failure.go)        (canary.go)    (compare.go)
//
// A run creates only a few partitions of each analysis.Class, so its cost does not grow with the number of topics. The
// first seed of a case is aimed: it places them where the failure does the most harm. Later seeds choose other members,
// and leave placements and defaults to the simulated controller. A canary keeps writing to one partition. The brokers
// are those of a cluster.Cluster with production timeouts, watched by package external.
//
// A disagreement between a canary and the analysis is a bug in Highwater. The package does not compare results with
// expectations; package report does. A plan always gives the same result. Start reading at NewPlan and Run.
package trial
