// Package files manages a broker's data directory. It locks the directory and maps each event.File to a path and an
// open descriptor.
//
//	event.File --Path--> DATA/shard-0/journal/00000003 --Acquire--> Handle{FD} --Release--> LRU cache
//	DATA/lock   flock: one process per directory
//
// The core identifies a file by an event.File. The disk loop acquires a handle, uses its descriptor and releases it.
// Files are opened on first use, with O_DIRECT if supported, and kept in a bounded cache. A rename or removal
// invalidates the cached handles under that path, but an acquired handle stays valid until Release.
//
// Invariants:
//
//	FS-1  Only one process uses a data directory. The lock is held from Open until Close or process exit.
//	      (by construction)
//	FS-2  A descriptor is closed only when neither the cache nor a user holds it, so a write never goes to a
//	      reused descriptor number. (by construction)
//	FS-3  Parse is the inverse of event.File.Path. Any other name is counted as unknown and never modified.
//
// On its own the package creates only the data directory and its lock and probe files; the core decides the rest. A
// directory with unrelated files and no store is rejected before the lock file is created (foreign.go).
//
// Start reading at dir.go, then cache.go. names.go parses directory entries, store.go reads a store for offline
// inspection, mode.go probes the file system, and memory.go allocates aligned buffers.
package files
