// Package differential sends the same request sequences to Apache Kafka and to Highwater, one broker each, and
// compares every field of the responses. Run it with make system SUITE=differential.
//
// A scenario states no expectations: it sends requests through a session, which records the responses. It runs in
// several rounds. Round n uses the nth newest version of each API, so that together the rounds use every version. The
// round is also the seed of scenarios that choose their requests at random.
//
// Generated IDs are numbered in order of appearance, and wall-clock times are masked. Error messages and config
// documentation are not compared. Any other difference, even in the order of a list, fails the test unless
// testdata/known.txt gives a reason for it, and so does an entry there that matches nothing.
//
// TestConfigFiles compares which configuration files the two brokers accept, with testdata/known_configs.txt.
//
// To add a scenario, call register from an init function.
package differential
