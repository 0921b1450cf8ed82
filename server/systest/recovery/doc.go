// Package recovery is a state-machine test of backups, the trash and mirrors on real brokers.
//
//	                 clients
//	                    | an address that moves
//	                    v
//	location <-backup- primary --mirror--> standby      a promotion exchanges the two
//	    '-----restore--> the primary, or a new cluster
//
// rapid draws a sequence of actions: writes, mistakes and the commands that recover from them. Each action updates a
// plain model, which is the set of records, offsets and configs that a cluster must have. The test reads the cluster as
// a client and compares the two. A failure starts with the name of a property; model_test.go lists them.
//
// The test injects no crashes or disk faults, and does not cover users, ACLs, quotas, schemas or tiered topics.
//
// Start reading at the table of actions in machine_test.go.
package recovery
