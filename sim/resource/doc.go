// Package resource models the time that links, disks and processors of a finite rate take.
//
//	Flow --+--> [sender's queue]   --+--> Path: rate, delay, loss, MTU --> arrival
//	       +--> [receiver's queue] --+
//
// A host's link has a first-in, first-out queue in each direction. A Flow is one direction of a TCP connection. It
// sends runs of packets, each of which takes its turn in both queues, and it keeps no more in them than an equal share
// of the smaller one. So flows share a full link equally, and a small message waits for up to Link.Queue. That is the
// state to which TCP's congestion control converges, without the events of single packets. A flow also has slow start,
// and the socket buffers of Linux.
//
// A full queue drops nothing, acknowledgements take no capacity, and a flow's share does not depend on its round trip.
// The model is therefore kinder than a real network that is overloaded.
//
// The package moves no bytes and has no clock. All rates are in bytes of payload per second, and 0 means no limit. The
// caller may change any exported field at any time, which affects what is sent from then on.
//
// Start reading at flow.go.
package resource
