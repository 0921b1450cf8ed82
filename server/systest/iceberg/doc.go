// Package iceberg tests the recipe in docs/examples/iceberg: Kafka Connect's Iceberg sink under kills, and after a
// restore and a promotion. It runs the recipe's own files, and reads the table with DuckDB.
package iceberg
