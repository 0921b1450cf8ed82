package router

import (
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

// Broker 1 serves the requests. Brokers 2 and 3 lead one partition each, and broker 3 lacks the client's listener.
func TestAddresses_FollowTheClientsListener(t *testing.T) {
	both := []event.Endpoint{{Name: "IN", Host: "in"}, {Name: "OUT", Host: "out"}}
	edit, id, replicas := metadata.New(event.UUID{1}).Edit(), event.UUID{9}, []event.NodeID{2, 3}
	partition := func(n int32) metadata.Record {
		return &metadata.PartitionRecord{
			Topic: id, Partition: n, Replicas: replicas, ISR: replicas, Leader: replicas[n],
			Directories: make([]event.UUID, 2),
		}
	}
	for i, r := range []metadata.Record{
		&metadata.RegisterBrokerRecord{Broker: 2, Endpoints: both},
		&metadata.RegisterBrokerRecord{Broker: 3, Epoch: 1, Endpoints: both[:1]},
		&metadata.TopicRecord{Name: "t", ID: id}, partition(0), partition(1),
	} {
		if err := edit.Apply(int64(i), 0, r); err != nil {
			t.Fatal(err)
		}
	}
	settings, _ := metadata.NewSettings(nil, 0)
	rt := New(Config{Node: 1, Shards: 1, Settings: settings})
	client := &event.Identity{Listener: "OUT", Principal: event.BrokerPrincipal}
	rt.Step(&event.Event{Kind: event.KindMessage, Body: &event.ImageUpdate{Image: edit.Image()}}, &event.Buf{})
	serve := func(req event.Body) event.Body {
		var out event.Buf
		rt.Step(&event.Event{Kind: event.KindRequest, Client: client, Body: req}, &out)
		return out.Effects()[0].Body
	}
	described := serve(&event.Metadata{All: true}).(*event.MetadataReply)
	produce := &event.Produce{Acks: 1, Partitions: []event.ProducePartition{{Name: "t"}, {Name: "t", Partition: 1}}}
	fetch := &event.Fetch{Partitions: []event.FetchPartition{{Name: "t"}, {Name: "t", Partition: 1}}}
	for i, got := range [][]event.Broker{
		described.Brokers, serve(&event.DescribeCluster{}).(*event.DescribeClusterReply).Brokers,
		serve(produce).(*event.ProduceReply).Leaders, serve(fetch).(*event.FetchReply).Leaders,
	} {
		if len(got) != 1 || got[0] != (event.Broker{Node: 2, Host: "out"}) {
			t.Errorf("response %d lists %+v", i, got)
		}
	}
	if p := described.Topics[0].Partitions; p[0].Code != event.CodeNone || p[1].Code != event.CodeListenerNotFound {
		t.Errorf("partitions %+v", p)
	}
	if f := serve(&event.UnregisterBroker{}).(*event.Forward); f.Client != client {
		t.Errorf("forwarded for %+v", f.Client)
	}
	rt.Step(&event.Event{Kind: event.KindConnClosed}, &event.Buf{})
	if len(rt.identities) > 0 {
		t.Error("the identity outlived its connection")
	}
}
