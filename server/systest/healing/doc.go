// Package healing tests self-healing with the real binary: lost brokers, a filling disk, a slow disk, and the rate of a
// rebuild. Times and rates are logged at every size, and judged only at the nightly size, which needs a quiet machine.
// It also tests what an operator does to a cluster that lacks a broker, or has one too many.
package healing
