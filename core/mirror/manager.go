package mirror

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/metadata"
)

// Config configures a Manager.
type Config struct {
	Node     event.NodeID
	Shards   int
	Settings *metadata.Settings
	// Memory limits the bytes being fetched or appended; 0 means defaultMemory. Each stream can exceed it by minFetch
	// or one batch.
	Memory int64
}

const (
	defaultMemory = 64 << 20
	// tickInterval is the resolution of all timers. A Manager without mirrors needs no ticks.
	tickInterval = 100 * event.Millisecond
	// backoff is the pause before a failed request is repeated.
	backoff = 300 * event.Millisecond
)

// Manager is the state machine that runs a broker's part of every mirror.
type Manager struct {
	cfg      Config
	image    *metadata.Image
	settings *metadata.Settings // as of image
	links    []*link            // the active mirrors, by name
	lastID   uint64
	pending  map[uint64]func(event.Body) // continuations by request; never iterated
	buffered int64                       // bytes counted against cfg.Memory
	tickAt   event.Time
	statsAt  event.Time
	stats    *Stats

	// The current step.
	now  event.Time
	wall int64
	out  *event.Buf
}

// New returns a Manager, which starts at the first ImageUpdate that has a mirror.
func New(cfg Config) *Manager {
	cfg.Memory = cmp.Or(cfg.Memory, defaultMemory)
	return &Manager{cfg: cfg, pending: map[uint64]func(event.Body){}, tickAt: event.Never}
}

// Needs reports whether the Manager must receive an update.
func (m *Manager) Needs(update *event.ImageUpdate) bool {
	return len(m.links) > 0 || len(update.Image.(*metadata.Image).Configured(event.ResourceMirror)) > 0
}

// NextDeadline returns when the next KindTick is due.
func (m *Manager) NextDeadline() event.Time { return m.tickAt }

// Step applies one event.
func (m *Manager) Step(ev *event.Event, out *event.Buf) {
	m.now, m.wall, m.out = ev.Now, ev.Wall, out
	switch update, isUpdate := ev.Body.(*event.ImageUpdate); {
	case isUpdate:
		m.adopt(update.Image.(*metadata.Image))
	case ev.Kind == event.KindTick:
		m.tick()
	case ev.RequestID != event.RequestID{}: // a shard also reports the markers that it writes after a promotion
		id := event.IOID(ev.RequestID.Seq).Ordinal()
		then := m.pending[id]
		if then == nil {
			invariant.Violated("MI-5: second response to request %s", ev.RequestID)
		}
		delete(m.pending, id)
		then(ev.Body)
	}
}

// adopt starts, updates and ends mirrors according to a new image.
func (m *Manager) adopt(im *metadata.Image) {
	m.image, m.settings = im, m.cfg.Settings.At(im, m.cfg.Node)
	old := m.links
	m.links = nil
	for _, name := range im.Configured(event.ResourceMirror) {
		def, _ := im.Mirror(name)
		if def.State == metadata.MirrorPromoted {
			continue
		}
		l := &link{m: m}
		if i := slices.IndexFunc(old, func(l *link) bool { return l.Name == name && l.ID == def.ID }); i >= 0 {
			l = old[i]
			old = slices.Delete(old, i, i+1)
		}
		m.links = append(m.links, l)
		l.update(def)
	}
	for _, l := range old {
		l.close()
	}
	m.tickAt = min(m.tickAt, m.now)
}

func (m *Manager) tick() {
	if len(m.links) == 0 {
		m.tickAt, m.stats = event.Never, nil
		return
	}
	m.tickAt = m.now + tickInterval
	for _, l := range m.links {
		l.tick()
	}
	if m.now >= m.statsAt {
		m.stats, m.statsAt = m.measure(), m.now+event.Second
	}
}

// expect registers the continuation of a new request and returns its sequence number.
func (m *Manager) expect(then func(event.Body)) uint64 {
	m.lastID++
	m.pending[m.lastID] = then
	return uint64(event.NewIOID(event.MirrorManager(), m.lastID))
}

// internalRequest marks the sequence number of a request that no client sent.
const internalRequest = 1 << 63

// send sends a message to a state machine of this broker.
func send[R event.Body](m *Manager, to event.Machine, body event.Body, then func(R)) {
	seq := m.expect(func(reply event.Body) { then(reply.(R)) })
	m.out.SendMachine(to, event.RequestID{Seq: internalRequest | seq}, body)
}

// call sends a client request. then receives either the response or an error message.
func call[R event.Body](m *Manager, c *event.MirrorCall, then func(reply R, failure string)) {
	m.out.SendRequest(event.NoNode, "", m.expect(func(body event.Body) {
		result := body.(*event.MirrorResult)
		reply, _ := result.Reply.(R)
		then(reply, result.Error)
	}), c)
}

// describe explains an error code of the source or of a group coordinator.
func describe(code event.Code) string {
	switch code {
	case event.CodeTopicAuthorizationFailed:
		return "the mirror's user needs Describe, DescribeConfigs and Read on the topic (TOPIC_AUTHORIZATION_FAILED)"
	case event.CodeGroupAuthorizationFailed:
		return "the mirror's user needs Describe on the group (GROUP_AUTHORIZATION_FAILED)"
	case event.CodeUnknownTopicOrPartition, event.CodeUnknownTopicID, event.CodeInconsistentTopicID:
		return "the topic or partition does not exist"
	case event.CodeNotLeaderOrFollower, event.CodeLeaderNotAvailable, event.CodeFencedLeaderEpoch,
		event.CodeUnknownLeaderEpoch, event.CodeOffsetNotAvailable:
		return fmt.Sprintf("the leader is changing or unavailable (error %d)", code)
	case event.CodeNotCoordinator, event.CodeCoordinatorNotAvailable, event.CodeCoordinatorLoadInProgress:
		return fmt.Sprintf("the group coordinator is unavailable (error %d)", code)
	case event.CodeUnstableOffsetCommit:
		return "an open transaction holds its offsets"
	case event.CodeCorruptMessage:
		return "the batch is corrupt"
	case event.CodeUnsupportedForMessageFmt:
		return "the records have a format from before Kafka 0.11, which cannot be mirrored"
	case event.CodeThrottlingQuotaExceeded:
		return "a quota is exceeded"
	case event.CodeKafkaStorageError:
		return "the broker has a storage error"
	}
	return fmt.Sprintf("Kafka error %d", code)
}
