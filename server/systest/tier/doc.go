// Package tier tests tiered storage on the real binary, against a directory and against real S3 servers.
//
//	make tier            5 GiB through MinIO and through SeaweedFS, with kills, and all other tests
//	make tier SHORT=1    a small load, and MinIO only
package tier
