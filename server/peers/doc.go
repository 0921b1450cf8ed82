// Package peers carries the questions of a broker to other brokers, over real connections, and brings their answers.
//
//	OpAsk of a cell --Ask--> way (one for each peer and lane) --> net/peer.Line --> socket --> another broker's listener for brokers
//	                           |   one goroutine: dials, writes                        |
//	KindAnswered <----Tell-----+------------------ one goroutine: reads <--------------+
//
// The life of a way: the first question makes it; from then on a goroutine does what the line wants. Each connection that it makes has a reader of
// its own, which ends with it. Who asks while the connection stands and nothing else is being sent, sends by itself, and who reads an answer may run
// the turn that takes it (server/node): a record waits for its replicas as long as it takes to wake everybody between them.
//
// Everything that is a decision, when to dial, what is lost, how long to rest, is net/peer's, which the simulator runs too; here are sockets and
// clocks.
//
// Laws:
//
//	PE-1  Ask waits for nothing: whoever steps a cell may call it. (by construction)
//	PE-2  Each question gets its one event (NP-1), unless the broker has ended.
//	PE-3  A peer that is gone is noticed within seconds, whether it refuses, resets, or says nothing any more, whatever the lane.
//
// The listening side is server/node's, like that for clients.
//
// Start reading at peers.go, then way.go and at_once.go.
package peers
