// Package network tests and measures real brokers on links with a finite rate and a delay: under overload, beside bulk
// traffic, over long distances, and with one degraded broker.
//
//	hosts 1-4: brokers ---- shaped links and paths ----+---- host 5: an object store, or a mirror's target
//	                                                   +---- host 6: the test process with its clients
//
// A test starts three brokers with two shards and 1 GiB each. Their data is in memory, so that only the links limit it.
// The load follows a schedule of phases, whatever the responses. Most tests check an undisturbed phase first, and a
// failure there starts with "set-up", because it points to a busy machine.
//
// A benchmark first measures plain TCP on its links, and reports ratios to that. It has no verdict. Rates are in MB/s.
//
// The suite does not check the records; the suites torture and verify do.
//
// Start reading at overload_test.go, then cluster_test.go and load_test.go. links_test.go has the links.
package network
