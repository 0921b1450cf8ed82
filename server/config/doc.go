// Package config loads a broker's configuration. Keys use Kafka's names and come from four sources, in increasing
// order of precedence:
//
//	defaults  <  server.properties  <  environment (HIGHWATER_NODE_ID=3)  <  command-line flags
//
// Invariants:
//
//	CF-1  An unknown key that resembles a known one is an error, so a typo never silently selects the default. Other
//	      unknown keys and variables cause a warning. (by construction)
//	CF-2  Every accepted key has an effect, or causes a warning. A value that asks for a limit, a check or the absence
//	      of a feature has its effect, or is an error. (by construction)
//
// Each key has one definition. The keys that the core reads are defined in core/metadata, and core_keys.go only
// converts their values from the syntax of a file. This package defines the others.
//
// Start reading at keys.go, which lists the server's keys. load.go merges the sources and properties.go parses the
// file. effective.go passes the values in effect to the core, which reports them in DescribeConfigs.
// kafka_keys.go lists the keys of Kafka that Highwater does not implement, and kafka_rules.go has the checks
// that Kafka makes across keys.
package config
