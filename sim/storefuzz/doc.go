// Package storefuzz tests one store against a model of its logs, on the simulator's disk
// (docs/internals/design/test-tools.md#other-tests). It has only tests.
//
//	draw a configuration -> recover -> random operations -> stop, kill, power loss or write error
//	                           ^                                           |
//	                           +---- compare with the model <- damage a redundant block
//
// Each seed draws every feature of the store separately: direct and oversized writes, packed frames, retained chunks,
// segment reuse, replaced segments, erasure, scrubbing, the caches and a full disk. The fuzzer uses only the store's
// exported API, and checks that:
//
//   - Each log recovers to a state that it has had since the last one that the store reported as durable.
//   - Reads, timestamp lookups, index files and derived state match the model, and no damage is reported.
//   - A clean stop loses nothing, and leaves no obsolete file.
//   - An idle store flushes everything, and erases removed records in time.
//
// It neither damages records nor reshards; the tests of package store and the simulator do. Start reading at
// fuzz_test.go.
package storefuzz
