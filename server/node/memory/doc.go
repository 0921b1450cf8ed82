// Package memory is the core's buffer pool. Buffers are mapped outside the Go heap, aligned for direct I/O, and
// reused after release. Each worker has its own pool, and the Governor keeps the process within a memory budget.
//
//	core --Alloc--> free list of a size class --if empty--> arena, prefaulted in the background
//	  |                     ^
//	  +------Release--------+   above the limit: back to the operating system
//
// With garbage-collected buffers, 1 GB/s of appends would create 1 GB/s of garbage for each copy of the data, all in
// fresh pages. On virtual machines those page faults cost more than the disk writes.
//
// Blocks use transparent huge pages where the kernel allows, which speeds up direct I/O.
//
// Invariants:
//
//	ME-1  A buffer is released once, and is not accessed until it is allocated again.
//	ME-2  Free mapped memory never exceeds the limit. (by construction)
//
// Builds with expensive invariant checks overwrite released buffers to expose use after release.
package memory
