// Package finding declares each kind of problem that `highwater cluster status` can report, with its meaning, remedy
// and alert (docs/internals/design/cluster.md#diagnostics). Everything else that lists these problems is derived from
// the declarations:
//
//	          +--> the help of `cluster status`, and the console's remedies
//	kinds.go -+--> the series of highwater_finding (server/metrics)
//	          +--> the last group of docs/deploy/monitoring/alerts.yml  \ go test -update
//	          +--> the tables in docs/reference/findings.md             /
//
// To add a kind, declare it in kinds.go and run `go test ./server/diagnostics/finding -update`. A broker reports a kind
// of ScopeBroker to its condition.Table, and server/admin detects the others.
//
// The package detects nothing, and imports no other package of this module.
//
// Start reading at kind.go.
package finding
