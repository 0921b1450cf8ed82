// Package upgrade tests that this build opens the data of commit dbf40078, and refuses older data (ADR 0094).
//
// It builds that commit at the nightly size. If TEST_OLD_BINARY names a build of it, the CI size is enough.
package upgrade
