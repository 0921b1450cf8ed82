// Package provision implements `highwater cluster init`, which writes the files of a secured cluster
// (docs/internals/design/cluster.md#deployment).
//
//	host names or a cluster file --> layout --> DIR/admin       authority, password, client files
//	                                        \-> DIR/hosts/HOST  server.properties, keystore, truststore, password
//
// The directory is the only state: adding a host and renewing the certificates read it back. The package
// replaces a key only together with its authority, and contacts no host. `highwater dev --secure` shares secure.go.
// Start with command.go.
package provision
