// Package analysis computes from a cluster file the worst that each failure can do to each topic, to the coordinators
// and to the metadata quorum.
//
//	clusterfile.File --> Topic and its Settings --> Class of partitions in each Case --> Prediction --> Risk
//	                     (topic.go)                 (analysis.go)                        (cause.go)
//
// The analysis is complete, whereas a simulation is a sample:
//
//  1. Any replica may be the leader, and may be on any disk of its broker.
//  2. A topic without a placement has the worst one that spreads its replicas evenly over the racks.
//  3. If nodes disagree about a config, the worst value counts.
//
// The package simulates nothing, and so does not know how long a failover takes. Package trial measures that, and
// tests the predictions (docs/internals/design/test-tools.md#a-users-cluster). Start reading at New.
package analysis
