// Package timer provides deadline containers for state machines:
//   - Table holds a few timers with fixed IDs.
//   - Heap holds many timers with arbitrary keys.
//   - Lanes holds very many timers that share a few durations and rarely fire.
//
// Backoff computes the delays between retries, and Clock estimates how wrong the wall clock may be.
//
// A state machine's NextDeadline is the minimum of its containers' Next, and it polls them with each event's time.
// Polling early or repeatedly is harmless. The package reads no clock and starts no goroutines.
//
// Ties are broken deterministically, by ID, key or lane. A timer is cleared when it fires, and setting it to
// event.Never is the same as clearing it.
package timer
