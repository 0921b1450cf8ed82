// Package backup tests backup and restore with real brokers, a real S3 server and a directory.
package backup
