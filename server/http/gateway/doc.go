// Package gateway is the layer in front of every HTTP route that reads or changes data
// (docs/internals/design/interfaces.md#http).
//
//	request --> Host check --> cross-site check --> authentication --> limits --> Handler --> Request.Kafka
//
// A handler reaches the cluster as a Kafka client with the caller's principal, so the brokers apply ACLs and quotas
// and write the audit log. A handler that serves state of its own must call Request.Allowed.
package gateway
