// Package transactions tests transactions with real brokers and clients: the commands, a Kafka Streams application
// under kills and power loss, and a long run whose history goes through `highwater check`.
package transactions
