// Package schemas tests the schema registry of real brokers: the REST API, validation, the commands, and crashes.
package schemas
