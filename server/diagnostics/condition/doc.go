// Package condition lets any part of a broker report a local problem, which `highwater cluster status` and the
// console show as a finding with a remedy.
//
//	reporter --Report, Clear--> Table --DescribeNode response--> server/admin --> finding
//
// A reporter takes a kind of finding.ScopeBroker, and reports to its broker's Table, which is the field conditions of
// node.Server:
//
//	table.Report(finding.PoolFull, "groups", "10 MiB of 10 MiB are in use") // again whenever it is observed
//	table.Clear(finding.PoolFull, "groups")                                 // optional
//
// A condition ends when it is cleared, or Lifetime after its last report. So an event, such as a refused request,
// needs only Report. A lasting state is reported at each poll; node.Server polls the core's stats once a second in
// status_log.go. The remedy travels with the condition, so a new kind needs no change in server/admin or the console.
//
// The Table is bounded, does no I/O and does not log. Callers with Describe on the cluster can read it, so a detail
// must not contain secrets.
package condition
