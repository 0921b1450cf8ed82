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
// # Time
//
// A cluster follows the clock of package time. In a testing/synctest bubble that clock is virtual, so timeouts and
// elections take only CPU time. Create the cluster and its clients in the same bubble.
//
// Virtual time stops while a goroutine waits for a sync.Mutex. franz-go holds some across requests, so run tests that
// use its groups or transactions with "-tags synctests", which makes it use channels instead. If virtual time stays
// stopped for 15 real seconds, the test binary panics with the stacks of the goroutines that stop it.
//
// # What a seed repeats
//
// For one version of this package, an equal Config gives an identical cluster when New returns: the cluster and topic
// IDs, the replica placement, the leaders and the controller. Equal faults become due at equal virtual times.
//
// Later latencies, elections and torn writes are drawn from the seed too, but also depend on the order and timing of
// requests. The seed does not control the Go scheduler or a client's own randomness, such as retry jitter. So a
// failure that depends on which fault happens usually repeats, and one that depends on a race may not.
//
// # Checks
//
// A test fails if a fault never fired, or if the brokers violated one of their own invariants, which is a bug in
// Highwater. See [Cluster.Close]. Checking the application's results is up to the test.
package highwatertest
