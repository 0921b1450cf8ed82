// Package mirror tests mirroring between real brokers, through the command line. It runs the migration guide against
// Apache Kafka, which needs a JDK and Maven. Run it with make system SUITE=mirror.
package mirror
