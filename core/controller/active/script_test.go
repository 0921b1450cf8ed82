package active_test

import (
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/highwater-log/highwater/core/controller/active"
	"github.com/highwater-log/highwater/core/coretest/golden"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

// TestController_Scripts runs the scripts in testdata, which record what the controller of broker 1 appends and sends.
// They cover AC-5, AC-6 and AC-7. Each begins with the cluster of newMemoryLog, and the controller is polled after
// every command. Requests are numbered from 1. Commands:
//
//	start [tasks|recovered]   start the controller, with a task for every decision or after a quorum recovery
//	elect N                   let N lead a new epoch, which drops the uncommitted records
//	commit [resign]           commit and apply the whole log, and optionally stop leading in the same step
//	min-isr N                 commit that value of min.insync.replicas
//	log full|free             make the log refuse or accept batches
//	disk full|free            set the state of the local file system
//	abort                     report that the log has become read-only
//	task                      finish the task in flight
//	wait MS                   advance the time
//	run MS N...               advance the time in steps of 500 ms, each with heartbeats from N... and a commit
//	show                      print the partition, the sessions and the next deadline
//
//	heartbeat N [FLAG]        send a heartbeat; FLAG is acks, shutdown, both, offline, behind, stale, full or free
//	unreachable N A...        let N name A... as unreachable from now on
//	close N                   close the connection of N's heartbeats
//	ping N ok|lost|refused    complete the ping of N
//	ping N restarted          complete it from the process that `register N 0` would register
//	fetch N DISK              let N catch up on the log with that disk
//	shutdown                  begin the controlled shutdown of broker 1
//	can-stop                  print whether broker 1 can stop
//
//	create TOPIC [N...]       submit CreateTopics
//	register N DISK           submit the registration of a new process of N
//	unregister|add|remove N   submit UnregisterBroker, AddVoter or RemoveVoter
//	describe                  submit DescribeQuorum
//	reassign [N...]           submit a reassignment of the partition, or its cancellation
//	prefer                    submit a preferred election
//	isr N...                  submit the leader's proposal of an ISR
//	confirm                   submit the leader's confirmation of a handover
//	verified                  submit the leader's report that it has verified its log
//	cancel R                  cancel request R
func TestController_Scripts(t *testing.T) {
	golden.Scripts(t, func(t *testing.T) golden.Player {
		p := &player{t: t, log: newMemoryLog(), unreachable: map[event.NodeID][]event.NodeID{}}
		p.log.logf = p.owner.logf
		return func(words []string) ([]string, error) {
			p.owner.lines = nil
			p.command(words[0], words[1:])
			p.poll()
			return p.owner.lines, nil
		}
	})
}

// player interprets a script.
type player struct {
	t     *testing.T
	c     *active.Controller
	log   *memoryLog
	owner recorder
	out   event.Buf

	now         event.Time
	diskFull    bool
	unreachable map[event.NodeID][]event.NodeID
	requests    uint64
	task        *event.Task
}

var router = event.Machine{Role: event.RoleRouter}

func (p *player) input() active.Input {
	return active.Input{Now: p.now, Image: p.log.image, Local: active.LocalStatus{
		Serving: true, DiskFull: p.diskFull, Unreachable: p.unreachable[1],
	}}
}

func (p *player) poll() {
	progress := active.Advanced
	for progress == active.Advanced {
		progress = p.c.Poll(p.input(), &p.out)
	}
	if progress == active.Blocked {
		p.owner.logf("blocked since %s", p.c.BlockedSince())
	}
	for _, e := range p.out.Effects() {
		p.task = e.Body.(*event.Task)
		p.owner.logf("start a task")
	}
	p.out.Reset()
	if due := p.c.NextDeadline(); due <= p.now {
		p.t.Errorf("the deadline %s stays due at %s", due, p.now)
	}
}

// command runs a command for the local broker, its log or its clock.
func (p *player) command(verb string, words []string) {
	switch verb {
	case "start":
		cfg := newConfig()
		cfg.QuorumRecovered = slices.Contains(words, "recovered")
		if slices.Contains(words, "tasks") {
			cfg.ChangesPerStep = 0
		}
		p.c = active.New(cfg, &p.owner)
		p.c.Start(p.log)
	case "elect":
		n := p.node(words[0])
		p.log.elect(n)
		if n != 1 {
			p.c.NoteLeader(n)
		}
	case "commit":
		p.log.commit()
		if slices.Contains(words, "resign") {
			p.log.leader.Node = event.NoNode
		}
	case "min-isr":
		p.log.appendRecord(&metadata.ConfigRecord{
			Type: event.ResourceBroker, Key: "min.insync.replicas", Value: words[0],
		})
		p.log.commit()
	case "log":
		p.log.full = words[0] == "full"
	case "disk":
		p.diskFull = words[0] == "full"
	case "abort":
		p.log.leader.Node = event.NoNode
		p.c.Abort(p.input(), event.Failure{Code: event.CodeKafkaStorageError}, &p.out)
	case "task":
		p.task.Run()
		p.c.OnTaskReturned(p.task)
	case "wait":
		p.now += event.Time(p.number(words[0])) * event.Millisecond
	case "run":
		for range p.number(words[0]) / 500 {
			p.now += 500 * event.Millisecond
			for _, n := range p.nodes(words[1:]) {
				p.heartbeat(n, "")
			}
			p.poll()
			p.log.commit()
		}
	case "show":
		a := p.log.image.TopicNamed("a").Partition(0)
		p.owner.logf("at %s: leader %d, ISR %v, sessions %v, deadline %s",
			p.now, a.Leader, a.ISR, p.c.Sessions(), p.c.NextDeadline())
	default:
		p.brokerCommand(verb, words)
	}
}

// brokerCommand runs a command with which a broker contacts the controller.
func (p *player) brokerCommand(verb string, words []string) {
	switch verb {
	case "heartbeat":
		p.heartbeat(p.node(words[0]), strings.Join(words[1:], " "))
	case "unreachable":
		p.unreachable[p.node(words[0])] = p.nodes(words[1:])
	case "close":
		p.c.OnConnClosed(event.ConnID(p.number(words[0])))
	case "ping":
		next := registration(p.log.image, p.node(words[0]), 0)
		ev := map[string]event.Event{
			"restarted": {Body: &event.Introduced{Incarnation: next.Incarnation}},
			"ok":        {Body: &event.Introduced{}}, "lost": {}, "refused": {Status: event.StatusNotFound},
		}[words[1]]
		ev.RequestID.Seq = uint64(p.number(words[0]))
		awaited := p.c.OnPingResponse(&ev, &p.out)
		if !awaited {
			p.owner.logf("no such ping")
		}
	case "fetch":
		r := p.log.replica(voterID(p.node(words[0]), byte(p.number(words[1]))))
		r.LastFetch = p.now
		r.LastCaughtUp = p.now
	case "shutdown":
		p.c.BeginShutdown(p.input())
	case "can-stop":
		p.owner.logf("%t", p.c.CanStop(p.input()))
	case "cancel":
		p.c.Cancel(router, event.RequestID{Seq: uint64(p.number(words[0]))})
	default:
		p.requests++
		q := active.Request{From: 1, Origin: router, ID: event.RequestID{Seq: p.requests}, Body: p.request(verb, words)}
		p.c.Submit(p.input(), q, &p.out)
	}
}

func (p *player) request(verb string, words []string) event.Body {
	switch verb {
	case "create":
		if len(words) > 1 {
			return createTopic(words[0], p.nodes(words[1:])...)
		}
		return createTopic(words[0], 1)
	case "register":
		return registration(p.log.image, p.node(words[0]), byte(p.number(words[1])))
	case "unregister":
		return &event.UnregisterBroker{Broker: p.node(words[0])}
	case "add":
		return &event.AddVoter{Voter: event.Voter{VoterID: voterID(p.node(words[0]), 0)}}
	case "remove":
		return &event.RemoveVoter{Voter: voterID(p.node(words[0]), 0)}
	case "reassign":
		return &event.AlterPartitionReassignments{Partitions: []event.Reassignment{{
			PartitionNamed: event.PartitionNamed{Name: "a"}, Replicas: p.nodes(words), Cancel: len(words) == 0,
		}}}
	case "prefer":
		return &event.ElectLeaders{All: true}
	case "isr":
		return p.proposal(event.ProposeISR, p.nodes(words))
	case "confirm":
		return p.proposal(event.ProposeHandover, nil)
	case "verified":
		return p.proposal(event.ProposeRemoval, nil)
	case "describe":
		return &event.DescribeQuorum{}
	}
	p.t.Fatalf("unknown command %q", verb)
	return nil
}

func (p *player) proposal(kind event.ProposalKind, isr []event.NodeID) event.Body {
	t := p.log.image.TopicNamed("a")
	a := t.Partition(0)
	q := event.ISRProposal{TP: t.TP(0), LeaderEpoch: a.LeaderEpoch, PartitionEpoch: a.PartitionEpoch, Kind: kind}
	for _, n := range isr {
		q.ISR = append(q.ISR, event.ISRMember{Node: n, BrokerEpoch: p.log.image.Broker(n).Epoch})
	}
	return &event.AlterPartition{Broker: a.Leader, Epoch: a.LeaderBrokerEpoch, Partitions: []event.ISRProposal{q}}
}

// heartbeat sends a heartbeat from n, and prints the response unless it is the usual one.
func (p *player) heartbeat(n event.NodeID, flag string) {
	b := p.log.image.Broker(n)
	h := &event.BrokerHeartbeat{Broker: n, Epoch: b.Epoch, Offset: p.log.image.Offset(), Unreachable: p.unreachable[n]}
	switch flag {
	case "":
	case "shutdown":
		h.WantShutdown = true
	case "acks":
		h.LeaderAcks = true
	case "acks shutdown":
		h.LeaderAcks = true
		h.WantShutdown = true
	case "offline":
		h.Offline = b.Directories[1:]
	case "full", "free":
		h.Load = &event.LoadReport{Full: flag == "full"}
	case "behind":
		h.Offset = 0
	case "stale":
		h.Epoch--
	default:
		p.t.Fatalf("unknown flag %q", flag)
	}
	reply := p.c.OnHeartbeat(p.input(), event.ConnID(n), h)
	if *reply != (event.BrokerHeartbeatReply{}) {
		p.owner.logf("respond to %d: %v, fenced %t, should shut down %t",
			n, reply.Code, reply.Fenced, reply.ShouldShutdown)
	}
}

func (p *player) number(word string) int {
	n, err := strconv.Atoi(word)
	if err != nil {
		p.t.Fatal(err)
	}
	return n
}

func (p *player) node(word string) event.NodeID { return event.NodeID(p.number(word)) }

func (p *player) nodes(words []string) (nodes []event.NodeID) {
	for _, word := range words {
		nodes = append(nodes, p.node(word))
	}
	return nodes
}
