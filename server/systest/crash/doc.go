// Package crash repeatedly kills the real binary with SIGKILL under an idempotent acks=all producer, and checks that
// every acknowledged record survives. It runs with one shard and with several.
//
//	producer (one for all rounds) --> highwater serve --kill -9--> highwater serve --kill -9--> ...
//	                                                                                 |
//	                        0 1 2 3 4 ... of each partition, once each, in order <---+
//
// Unlike a power loss, a kill preserves writes that the kernel has accepted. The simulator and
// server/systest/powercut cover power loss; these tests need no privileges and run the broker at full speed.
//
// The flag -rounds sets the number of kills.
package crash
