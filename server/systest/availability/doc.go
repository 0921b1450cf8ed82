// Package availability tests that a cluster of real brokers keeps serving when something hangs, a link fails or one client
// misbehaves.
package availability
