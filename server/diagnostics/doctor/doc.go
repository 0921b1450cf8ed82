// Package doctor checks whether a host suits a broker, for `highwater doctor`.
//
//	Run --> one probe at a time, with a deadline --> measurement --> rating function --> Result
//
// A probe reads /proc or uses a temporary file without a name in a data directory. It takes no lock and opens none of
// the broker's files for writing, so a broker may run or start meanwhile, and nothing is left behind after a crash.
//
// The package changes no setting of the host, and does not contact a broker. If tiered storage is configured, it writes
// one small object to that store and deletes it.
//
// Start reading at doctor.go.
package doctor
