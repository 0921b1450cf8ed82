// Package backup keeps backups of a cluster in an object store, and restores them
// (docs/internals/design/recovery.md#backups). It is a Kafka client. Package core/backup decides what a backup
// contains.
//
//	cluster --Create--> Repository: backups/ID.manifest --> data/RUN/N --Restore--> cluster
//	                                checkpoint.manifest, locks/NAME      Verify, Prune
//
// A backup exists once its manifest does. Data objects are written before it and never change, and later backups share
// them. An interrupted Create leaves a checkpoint, from which the next continues. Create and Prune hold a lock.
//
// A restore creates a mirror without a source, whose topics clients can read but not write. It appends the batches at
// their offsets, commits the groups' offsets, and promotes the mirror. The logs tell a repeated restore where to
// continue.
//
// It does not encrypt objects. docs/internals/formats/backup.md has their formats.
//
// Start with create.go and restore.go.
package backup
