// Package logdirs opens a broker's data directories and decides which one holds each store.
//
//	/disk1   home  shard-0  shard-2  owner
//	/disk2         shard-1  shard-3  owner
//
// A store is wherever it is found, so the order of the directories and their mount points may change. A shard that is
// found nowhere is offline until it returns, or until an operator marks an empty directory as its replacement. An empty
// directory alone is not enough, because the mount point of a missing disk looks the same. A cluster member's metadata
// store is only a replica, and is created again if it is missing or damaged (core/broker/metastore).
//
// A directory that is added while every shard is present gets new, empty shards. A shard's damaged store is renamed,
// and a marker allows that shard alone to be created again.
//
// A broker that restarts itself treats a directory as unusable unless it has the stores that it had (KnownStores).
//
// The core compares the IDs of the stores with the broker's registration, so a mistake here cannot make an empty shard
// pass for a full one.
package logdirs
