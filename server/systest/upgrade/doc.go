// Package upgrade tests that this build opens the data of commit dbf40078, and refuses older data
// (docs/internals/formats/README.md#versions). It also tests a rolling upgrade from the last release, and its rollback.
//
// It builds those commits at the nightly size. If TEST_OLD_BINARY names a build of dbf40078, the CI size is enough for
// its tests.
package upgrade
