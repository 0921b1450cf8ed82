// Package admincmd implements the commands that administer a running cluster: acl, backup, cluster, dlq, group,
// mirror, quota, schema, tier, topic, txn and user.
//
// A command parses its flags, calls server/admin or one of its subpackages, and prints the result. The exception is
// schema, which is a client of the schema registry's REST API. Each file is named after the command that it implements,
// such as cluster_drain.go for `highwater cluster drain`. Start reading at [Commands].
package admincmd
