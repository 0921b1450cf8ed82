// Package config loads a broker's configuration. Keys use Kafka's names and come from four sources, in increasing
// order of precedence:
//
//	defaults  <  server.properties  <  environment (HIGHWATER_NODE_ID=3)  <  command-line flags
//
// Invariants:
//
//	CF-1  An unknown key that resembles a known one is an error, so a typo never silently selects the default. Other
//	      unknown keys and variables cause a warning. (by construction)
//	CF-2  Every accepted key has an effect, or causes a warning. (by construction)
//
// Start reading at keys.go, which lists all keys. load.go merges the sources and properties.go parses the file.
// kafka_keys.go lists the keys of Kafka that Highwater does not implement.
package config
