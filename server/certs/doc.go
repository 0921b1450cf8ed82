// Package certs provides TLS for listeners and inter-broker connections. A Store loads PEM files and reloads them when
// they change, Conn adapts crypto/tls to the broker's write path, and an Authority issues certificates for
// development and tests.
//
// A broker's certificate names its node ID in a URI subject alternative name: highwater://node/ID.
package certs
