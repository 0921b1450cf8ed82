// Package simserve implements `highwater sim serve`, which puts a sim/highwatertest cluster on loopback ports.
package simserve
