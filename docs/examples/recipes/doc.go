// Package recipes shows in its tests how to test applications of franz-go, kafka-go and sarama on a simulated cluster.
package recipes
