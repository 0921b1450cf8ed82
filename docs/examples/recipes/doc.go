// Package recipes shows in its tests how to connect kafka-go and sarama to a simulated cluster.
package recipes
