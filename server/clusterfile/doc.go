// Package clusterfile reads and writes the YAML file that describes a user's cluster and what the user expects of it.
//
//	highwater cluster export --> Write --> cluster.yaml --+
//	                                                      +--> Load --> File --> sim/shape
//	                                  server.properties --+
//
// ParseResources reads the sections of the same file that `highwater apply` gives to a running cluster.
//
// Load reports every mistake with its line and key. Package config parses the broker configs, so a key means the same
// as in `highwater serve`. The package neither contacts nor simulates a cluster. Start reading at File.
package clusterfile
