package api

import (
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/net/kafka"
)

// Question is what this broker asks another one: the core's words, and what it takes to read the answer to them.
type Question struct {
	// Ticket is the core's: its answer carries it.
	RequestID event.RequestID
	Body      event.Body

	asking asking
}

// asking is the other side of a handler: words of the core to a request, and a response back to words of the core.
type asking struct {
	key     kafka.Key
	request func(asked event.Body) kmsg.Request
	// answer is nil where the response is no answer to what was asked. Items are taken by their place, so each has to name what was asked there.
	answer func(asked event.Body, resp kmsg.Response) event.Body
	// encode and decode stand for both where a message in between costs too much: they make the whole request, and read the body of an answer,
	// bounds included.
	encode func(h kafka.Header, asked event.Body) []byte
	decode func(h kafka.Header, body []byte) (event.Body, error)
}

// errNoAnswer is what a broker never answers another.
var errNoAnswer = errors.New("it does not answer what was asked")

// Ask makes a question of one of the bodies that brokers ask each other (core/event/peers.go and replicas.go).
func Ask(t event.RequestID, body event.Body) *Question {
	return &Question{RequestID: t, Body: body, asking: askingOf(body)}
}

func askingOf(body event.Body) asking {
	switch b := body.(type) {
	case *event.Packet:
		return askingOfQuorum(b.Message)
	case *event.Introduce:
		return askIntroduce()
	case *event.RegisterBroker:
		return askBrokerRegistration()
	case *event.BrokerHeartbeat:
		return askBrokerHeartbeat()
	case *event.ReplicaFetch:
		return askReplicaFetch()
	case *event.Forward:
		switch b.Request.(type) {
		case *event.PIDRequest:
			return askAllocateProducerIDs()
		case *event.AlterPartition:
			return askAlterPartition()
		}
		return askEnvelope()
	}
	invariant.Violated("A-6: no broker asks another one a %T", body)
	return asking{}
}

func askingOfQuorum(m event.QuorumMessage) asking {
	switch m.(type) {
	case event.Vote:
		return askVote()
	case event.BeginQuorumEpoch:
		return askBeginQuorumEpoch()
	case event.EndQuorumEpoch:
		return askEndQuorumEpoch()
	case event.QuorumFetch:
		return askQuorumFetch()
	case event.FetchSnapshot:
		return askFetchSnapshot()
	}
	invariant.Violated("A-6: %T is no question", m)
	return asking{}
}

// Frame is the whole request on the wire, length prefix included. The correlation id is the connection's to choose.
func (q *Question) Frame(correlation int32) []byte {
	return q.asking.frame(kafka.BrokerAPIs(), correlation, q.Body)
}

// Answer reads the frame of the answer, length prefix excluded. What it returns has views of the frame, which must not change any more. An
// error says that nothing else on this connection can be believed.
func (q *Question) Response(frame []byte) (event.Body, error) {
	body, err := q.asking.read(kafka.BrokerAPIs(), frame, q.Body)
	if p, ok := body.(*event.Packet); ok {
		p.To, p.RequestID = q.Body.(*event.Packet).From, q.RequestID
	}
	return body, err
}

// header is that of a request in the newest version of table.
func (a *asking) header(table kafka.Table, correlation int32) kafka.Header {
	row, _ := table.Lookup(a.key)
	return kafka.Header{Key: a.key, Version: row.Max, Correlation: correlation, Flexible: true}
}

func (a *asking) frame(table kafka.Table, correlation int32, asked event.Body) []byte {
	h := a.header(table, correlation)
	if a.encode != nil {
		return a.encode(h, asked)
	}
	req := a.request(asked)
	req.SetVersion(h.Version)
	return kafka.EncodeRequest(h, req)
}

func (a *asking) read(table kafka.Table, frame []byte, asked event.Body) (event.Body, error) {
	h := a.header(table, 0)
	fail := func(err error) (event.Body, error) { return nil, fmt.Errorf("key %d: %w", a.key, err) }
	body, err := kafka.ReadResponse(h, frame)
	if err != nil {
		return fail(err)
	}
	if a.decode != nil {
		answer, err := a.decode(h, body)
		if err != nil {
			return fail(err)
		}
		return answer, nil
	}
	if err := kafka.CheckResponse(h, body); err != nil {
		return fail(err)
	}
	resp := a.request(asked).ResponseKind()
	resp.SetVersion(h.Version)
	if err := resp.ReadFrom(body); err != nil {
		return fail(err)
	}
	if answer := a.answer(asked, resp); answer != nil {
		return answer, nil
	}
	return fail(errNoAnswer)
}
