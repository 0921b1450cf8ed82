// Package brokertest provides broker configurations for tests and the simulator.
package brokertest
