// Package certs provides TLS for listeners and inter-broker connections. A Store loads PEM files and reloads them when
// they change, Conn adapts crypto/tls to the broker's write path, and an Authority issues certificates for
// development and tests. Dial connects clients to brokers, with the rules of Kafka's Java client for host names.
//
// A broker's certificate names its node ID in a URI subject alternative name: highwater://node/ID.
package certs
