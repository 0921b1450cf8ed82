// Package rand is the deterministic random number generator (splitmix64) for the core and the simulator. It offers
// three forms:
//
//	New(seed).Uint64()                   a stream; each value depends on the number of earlier draws
//	source.Split("disk")                 a child stream that depends only on the seed and the label
//	Mix(seed, stream, entity, ordinal)   one value that depends only on its keys
//
// Keyed values make failing runs shrinkable: removing one fault does not change the random choices of the others.
//
// Guarantees:
//   - The output never changes, even across Go releases. Golden tests pin it.
//   - Every drawing method of Source consumes exactly one value, so changing a probability does not shift later
//     draws.
//   - Split consumes no value, so adding a child affects neither the parent nor other children.
//
// It is not cryptographically secure. Secrets and unique IDs come from the I/O layer.
//
// Source: Steele, Lea, Flood, "Fast Splittable Pseudorandom Number Generators" (2014), with Stafford's Mix13
// finalizer.
package rand
