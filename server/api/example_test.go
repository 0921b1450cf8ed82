package api_test

import (
	"fmt"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/net/conn"
	"github.com/highwater-log/highwater/net/peer"
	"github.com/highwater-log/highwater/server/api"
)

// This example exchanges a heartbeat between two brokers without sockets, as the simulator does.
func Example_brokers() {
	// Broker 1 executes an OpSendRequest effect.
	order := event.Effect{
		Op: event.OpSendRequest, Peer: 2, Text: "two:9093", RequestID: event.RequestID{Seq: 7},
		Body: &event.BrokerHeartbeat{Broker: 1, Epoch: 3},
	}
	now := event.Time(0)
	line := peer.New(order.Peer, peer.Limits{Timeout: peer.LaneOf(order.Body).Timeout()}) // one for each peer and lane
	line.Send(now, order.RequestID, api.NewPeerRequest(order.RequestID, order.Body))
	if line.TakeActions().Dial {
		line.Connected()
	}
	wire := line.TakeActions().Send

	// Broker 2 receives it on its inter-broker listener.
	framer, a := conn.New(4, conn.Limits{}), api.NewForBrokers()
	if err := framer.Feed(wire); err != nil {
		fmt.Println(err)
	}
	seq, frame, _ := framer.Next()
	request := a.Decode(event.RequestID{Conn: framer.ID(), Seq: seq}, frame)
	fmt.Printf("broker 2 receives a request: %T\n", request.Body)
	result, _ := a.Encode(request.Pending, &event.BrokerHeartbeatReply{Fenced: true}) // the core's response
	framer.Respond(seq, result, nil)

	// Back at broker 1.
	for _, piece := range framer.Output() {
		line.Received(now, piece)
	}
	for _, ev := range line.TakeCompleted() {
		fmt.Printf("broker 1 receives a %s from broker %d: %T\n", ev.Kind, ev.Peer, ev.Body)
	}
	// Output:
	// broker 2 receives a request: *event.BrokerHeartbeat
	// broker 1 receives a response from broker 2: *event.BrokerHeartbeatReply
}
