// Package tier tests tiered storage on the real binary, against a directory and against real S3 servers.
//
// At the CI size, the tests put a small load on MinIO. At the nightly size, they send 5 GiB through MinIO and through
// SeaweedFS, with kills.
package tier
