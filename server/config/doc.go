// Package config loads a broker's configuration. Keys use Kafka's names and come from four sources, in increasing
// order of precedence:
//
//	defaults  <  server.properties  <  environment (HIGHWATER_NODE_ID=3)  <  command-line flags
//
// Invariants:
//
//	CF-1  An unknown key is an error that suggests the closest name, so a typo never silently selects the
//	      default. An environment variable that resembles no key causes only a warning. (by construction)
//	CF-2  Every accepted key has an effect. (by construction)
//
// Start reading at keys.go, which lists all keys. load.go merges the sources and properties.go parses the file.
package config
