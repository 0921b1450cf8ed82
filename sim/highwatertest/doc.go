// Package highwatertest runs a Highwater cluster inside a test, to check how a Kafka application handles failures. The
// brokers are the real ones, on simulated disks and a simulated network. The package needs no files, ports or
// privileges.
//
//	synctest.Test(t, func(t *testing.T) {
//		c := highwatertest.New(t, highwatertest.Config{Topics: map[string]int{"orders": 1}})
//		client, _ := kgo.NewClient(kgo.SeedBrokers(c.Addrs()...), kgo.Dialer(c.Dial))
//		defer client.Close()
//		c.Inject(highwatertest.Kill(highwatertest.Leader("orders", 0)).For(time.Minute))
//		// Run the application and check its results.
//	})
//
// # Parts
//
//	client --Dial--> conn --> network --> simulated brokers --> records --> Assertion
//	   ^                         |                 ^
//	   |                         v                 |
//	Instance <---------------- injector -----------+        everything --> Timeline
//
// A [Fault] acts on a [Target]: at a time, on a [Trigger] or after another fault. [Cluster.Run] supervises an
// application, so that faults can kill it. An [Assertion] checks the records that it wrote, and the [Timeline] explains
// a failure. Package faultgen searches for faults that cause one. Faults and assertions have text forms, for clients in
// other processes.
//
// # Time
//
// A cluster follows the clock of package time. In a testing/synctest bubble that clock is virtual, so timeouts and
// elections take only CPU time. Create the cluster and its clients in the same bubble.
//
// Virtual time stops while a goroutine waits for a sync.Mutex. franz-go holds some across requests, so run tests that
// use its groups or transactions with "-tags synctests", which makes it use channels instead. If virtual time stays
// stopped for 15 real seconds, the test binary panics with the stacks of the goroutines that stop it. A search of
// package faultgen continues in real time instead.
//
// # What a seed repeats
//
// For one version of this package, an equal Config gives an identical cluster when New returns: the cluster and topic
// IDs, the replica placement, the leaders and the controller. Equal faults become due at equal virtual times.
//
// In a bubble, the cluster adds no variation of its own: if the clients write the same bytes at the same virtual times,
// in whatever order their goroutines run, they read the same responses at the same times. The seed does not control
// what happens inside a client, such as which of its goroutines picks a broker first, or the order of a map. Package
// faultgen fixes the order of goroutines too, so use it to repeat a failure.
//
// # Checks
//
// A test fails if a fault never fired, or if the brokers violated one of their own invariants, which is a bug in
// Highwater. See [Cluster.Close]. Only the test's own assertions check the application.
package highwatertest
