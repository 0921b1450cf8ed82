package api_test

import (
	"fmt"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/net/conn"
	"github.com/highwater-log/highwater/net/peer"
	"github.com/highwater-log/highwater/server/api"
)

// Two brokers without a socket between them: what a simulator does.
func Example_brokers() {
	// Broker 1 executes an OpAsk.
	order := event.Effect{
		Op: event.OpSendRequest, Peer: 2, Text: "two:9093", RequestID: event.RequestID{Seq: 7}, Body: &event.BrokerHeartbeat{Broker: 1, Epoch: 3},
	}
	now := event.Time(0)
	line := peer.New(order.Peer, peer.Limits{Timeout: peer.LaneOf(order.Body).Timeout()}) // one for each peer and lane
	line.Ask(now, order.RequestID, api.Ask(order.RequestID, order.Body))
	if line.Wants().Dial {
		line.Connected()
	}
	wire := line.Wants().Send

	// Broker 2 has a connection on its listener for brokers.
	edge, a := conn.New(4, conn.Limits{}), api.NewForBrokers(api.Config{})
	if err := edge.Feed(wire); err != nil {
		fmt.Println(err)
	}
	seq, frame, _ := edge.Next()
	request := a.Decode(event.RequestID{Conn: edge.ID(), Seq: seq}, frame)
	fmt.Printf("cell 0 of broker 2 gets a KindRequest: %+v\n", request.Body)
	answer, _ := a.Encode(request.Pending, &event.BrokerHeartbeatReply{Fenced: true}) // what its Reply says
	edge.Response(seq, answer, nil)

	// Back at broker 1.
	for _, piece := range edge.Output() {
		line.Received(now, piece)
	}
	for _, ev := range line.Answered() {
		fmt.Printf("cell 0 of broker 1 gets %s from broker %d: %+v\n", ev.Kind, ev.Peer, ev.Body)
	}
	// Output:
	// cell 0 of broker 2 gets a KindRequest: &{Broker:1 Epoch:3 Offset:0 WantStop:false}
	// cell 0 of broker 1 gets answered from broker 2: &{Code:0 Fenced:true MayStop:false}
}
