// Package compare holds benchmarks that run one load on Apache Kafka and then on Highwater, and print both figures
// and their ratio. They fail only if the load does, never because of a figure.
//
//	make system SUITE=compare                         all of them
//	make system SUITE=compare RUN=Restart             those that match
//	make system SUITE=compare RUN=Restart/highwater   one side only
//
// The directory scripts has further benchmarks. docs/benchmarks/README.md describes them.
//
// To add one, write a test that calls both; see TestRestart.
package compare
