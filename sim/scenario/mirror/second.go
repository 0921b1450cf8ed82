package mirror

import (
	"math/rand/v2"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/mirror"
	"github.com/highwater-log/highwater/server/api/protocol"
)

// secondName is the mirror of the scripted source.
const secondName = "second"

// administrator takes the second mirror through its life, with random requests. It repeats none, and expects nothing of
// the responses: package model checks what the brokers do.
type administrator struct {
	*client
	rand   *rand.Rand
	source *scriptedSource
}

// startSecond starts the second mirror, its source and the clients of its topics.
func (r *run) startSecond() {
	random := rand.New(rand.NewPCG(r.plan.Header.Seed, 1))
	r.scripted = newScriptedSource(r, random)
	r.spawn(func(a *client) {
		d := &administrator{client: a, rand: random, source: r.scripted}
		d.operate()
		d.end()
		d.reuseName()
	})
}

func (d *administrator) oneIn(n int) bool { return d.rand.IntN(n) == 0 }

func (d *administrator) second() metadata.Mirror {
	m, _ := d.target.Ledger().Image().Mirror(secondName)
	return m
}

// set tries once to set configs of the second mirror, given as alternating keys and values.
func (d *administrator) set(configs ...string) {
	d.tryMirror(d.target, secondName, "", configs...)
}

// setState tries a few times to give the second mirror a state.
func (d *administrator) setState(state string, configs ...string) {
	for i := 0; i < 5 && d.second().State != state; i++ {
		d.tryMirror(d.target, secondName, state, configs...)
	}
}

func (d *administrator) create(server string) {
	configs := []string{
		metadata.MirrorServers, server, metadata.MirrorTopics, ".*", metadata.MirrorQuietPeriod, "1000",
		metadata.MirrorRefresh, pick(d.rand, "300", "400", "700"),
	}
	if !d.oneIn(6) {
		configs = append(configs, metadata.MirrorReplicas, "1")
	}
	if d.oneIn(2) {
		configs = append(configs, metadata.MirrorSkipDeleted, ".*")
	}
	for range 3 {
		if key, value := d.anySetting(); !slices.Contains(configs, key) {
			configs = append(configs, key, value)
		}
	}
	d.setState(metadata.MirrorRunning, configs...)
}

// anySetting returns a config that a working mirror may have.
func (d *administrator) anySetting() (key, value string) {
	topics := pick(d.rand, ".*", ".*", firstTopic, secondTopic+"|"+laterTopic, "")
	c := pick(d.rand,
		[2]string{metadata.MirrorTopics, pick(d.rand, ".*", firstTopic, "none")},
		[2]string{metadata.MirrorExclude, pick(d.rand, firstTopic, laterTopic, "ext-.*", "")},
		[2]string{metadata.MirrorGroups, pick(d.rand, ".*", "app", "app.*", "none", "")},
		[2]string{metadata.MirrorExcludeGroups, pick(d.rand, "app", "batch|app-2", "")},
		[2]string{metadata.MirrorRate, pick(d.rand, "150", "400", "1500", "0")},
		[2]string{metadata.MirrorRefresh, pick(d.rand, "300", "1200")},
		[2]string{metadata.MirrorSkipDeleted, topics},
		[2]string{metadata.MirrorSkipCompacted, topics},
		[2]string{metadata.MirrorCopy, pick(d.rand, "users", "acls,quotas", "users,acls", "")},
		pick(d.rand,
			[2]string{metadata.MirrorLocal, "User:local-.*"},
			[2]string{metadata.MirrorRegistry, pick(d.rand, "http://registry", "")}))
	return c[0], c[1]
}

// operate runs the mirror for fault.MirrorSetup.Second, while its source changes and clients use the target.
func (d *administrator) operate() {
	d.create(scriptedServer)
	d.allow(pick(d.rand, kmsg.ACLOperationAlterConfigs, kmsg.ACLOperationAlterConfigs, kmsg.ACLOperationAlter))
	until := d.now + d.plan.Header.Mirror.Second
	d.spawn(func(a *client) {
		for ; a.now < until; a.sleep(40 * ms) {
			d.source.change()
		}
	})
	d.spawn(func(a *client) {
		client := &administrator{client: a, rand: d.rand, source: d.source}
		for ; a.now < until; a.sleep(100 * ms) {
			client.sendAny()
		}
	})
	for d.now < until {
		d.sleep(pick(d.rand, 300*ms, 600*ms, 1200*ms))
		switch n := d.rand.IntN(8); {
		case d.second().State == "":
			d.create(scriptedServer)
		case d.second().State == metadata.MirrorPaused:
			d.setState(metadata.MirrorRunning)
		case n == 0:
			d.setState(metadata.MirrorPaused)
		case n < 3:
			d.repairCopies(false)
		default:
			d.set(d.anySetting())
		}
	}
}

// repairCopies applies a remedy to the copies that have stopped: to the first one, or to all.
func (d *administrator) repairCopies(all bool) {
	checkpoints, m := d.offsets(d.target, metadata.MirrorGroupPrefix+secondName), d.second()
	for _, t := range d.target.Ledger().Image().TopicsOf(&m) {
		for i := range t.Count() {
			c := parseCheckpoint(t, checkpoints[place{t.Name, i}])
			switch {
			case c.State != mirror.Stopped:
				continue
			case c.Cause == event.StopDeleted:
				d.set(metadata.MirrorSkipDeleted, ".*")
			case c.Cause == event.StopCompacted && !d.oneIn(4):
				d.set(metadata.MirrorSkipCompacted, ".*")
			case d.oneIn(2):
				d.tryOperation(d.target, &event.PromoteTopic{Mirror: secondName, Topic: t.Name})
			default:
				d.deleteCopy(t.Name)
			}
			if !all {
				return
			}
			break
		}
	}
}

func (d *administrator) tryDelete() {
	d.tryOperation(d.target, &event.DeleteMirror{Mirror: secondName})
}

// end promotes the mirror, or deletes its topics. Then it deletes the mirror.
func (d *administrator) end() {
	if d.oneIn(5) {
		d.setState(metadata.MirrorPaused)
		m := d.second()
		for _, t := range d.target.Ledger().Image().TopicsOf(&m) {
			d.tryDelete() // which must fail
			d.deleteCopy(t.Name)
		}
	} else {
		d.promote()
	}
	for range 2 {
		d.sendAny()
		d.describeTopic(pick(d.rand, firstTopic, secondTopic))
	}
	d.tryDelete()
	d.sendAny()
}

// promote requests a promotion while the source comes to rest, and forces it if that takes too long.
func (d *administrator) promote() {
	s := d.source
	s.recover()
	if !d.oneIn(3) {
		s.endTransactions()
	}
	d.setState(metadata.MirrorPromoting, metadata.MirrorRate, "0", metadata.MirrorSkipDeleted, ".*",
		metadata.MirrorSkipCompacted, ".*", metadata.MirrorQuietPeriod, pick(d.rand, "1000", "1200"))
	d.repairCopies(true)
	d.awaitQuiet(1200 * ms)
	s.endTransactions()
	d.awaitQuiet(1200 * ms)
	d.sleep(pick(d.rand, 0, 0, 300*ms, 450*ms))
	switch d.rand.IntN(7) {
	case 0, 1, 2:
		s.write(s.topic(firstTopic).partitions[0])
		s.endTransactions()
	case 3:
		s.commit()
		s.commit()
	case 4:
		s.fail()
		s.failingUntil = d.now + 600*ms
	case 5:
		s.changeTopic()
	}
	for until := d.now + 2500*ms; d.now < until && d.second().State == metadata.MirrorPromoting; {
		d.sleep(100 * ms)
	}
	d.setState(metadata.MirrorPromoted)
	d.set(d.anySetting())
}

// awaitQuiet waits for the quiet period of a promotion to begin, but no longer than limit.
func (d *administrator) awaitQuiet(limit event.Time) {
	for until := d.now + limit; d.now < until && !d.second().Status.Quiet; {
		d.sleep(20 * ms)
	}
}

// reuseName creates and deletes another mirror with the same name. The topics that the first has left are in its way.
func (d *administrator) reuseName() {
	d.create(pick(d.rand, scriptedServer, scriptedServer, targetServer))
	for range 5 {
		d.validateFailback(secondName, pick(d.rand, firstTopic, secondTopic))
	}
	d.sleep(300 * ms)

	// The mirror ends just as its coordinator creates a topic.
	s, t, until := d.source, d.source.topic(faultyTopic), d.now+event.Second
	t.deleted, t.code, t.id, t.configs, s.describedAt = false, event.CodeNone, event.UUID{0: 0xf}, nil, until
	ahead := pick(d.rand, 4*ms, 8*ms)
	d.await(func() bool { return d.now+ahead >= min(s.describedAt, until) })
	if d.oneIn(2) {
		d.tryDelete()
	}
	d.setState(metadata.MirrorPromoted)
	d.tryDelete()
}

// sendOperation sends op as any client.
func (d *administrator) sendOperation(op event.Operation) { d.send(d.anyClient(), protocol.Encode(op)) }

// send sends a request to any broker of the target, with the given client ID.
func (d *administrator) send(client string, req kmsg.Request) {
	d.exchangeAs(client, d.target.Dial, d.rand.IntN(d.target.brokers), req)
}
