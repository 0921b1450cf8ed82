// Package compare holds benchmarks that run one load on Apache Kafka and then on Highwater, and print both figures
// and their ratio. They fail only if the load does, never because of a figure.
//
//	make compare                          all of them
//	make compare ONLY=Restart             those that match
//	make compare ONLY=Restart/highwater   one side only
//
// To add one, write a test that calls both; see TestRestart.
package compare
