// Package verify tests `highwater verify` on real clusters of Highwater and Apache Kafka: it must pass while brokers
// are killed, and report the losses of an unclean election and of mutants.
package verify
