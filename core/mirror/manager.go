package mirror

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/core/wait"
)

// Config configures a Manager.
type Config struct {
	Node     event.NodeID
	Shards   int
	Settings *metadata.Settings
	// Memory limits the bytes being fetched or appended; 0 means defaultMemory. Each stream can exceed it by minFetch
	// or one batch.
	Memory int64
	// MarkerWait is how long a copy waits for the marker of a transaction whose first records the source has deleted.
	MarkerWait event.Time
}

const (
	defaultMemory = 64 << 20
	// tickInterval is the resolution of all timers. A Manager without mirrors needs no ticks.
	tickInterval = 100 * event.Millisecond
	// statsInterval is how often Stats is sampled.
	statsInterval = event.Second
)

// retryDelay returns the pause before a failed request is repeated.
func retryDelay() event.Time {
	if mutant.Enabled(mutant.VariantMirrorRetriesLater) {
		return 700 * event.Millisecond
	}
	return 300 * event.Millisecond
}

// Manager is the state machine that runs a broker's part of every mirror.
type Manager struct {
	cfg      Config
	image    *metadata.Image
	settings *metadata.Settings // as of image
	links    []*link            // the active mirrors, by name
	calls    *wait.Calls
	buffered int64 // bytes counted against cfg.Memory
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
	return &Manager{cfg: cfg, calls: wait.NewCalls(event.MirrorManager()), tickAt: event.Never}
}

// Needs reports whether the Manager must receive an update.
func (m *Manager) Needs(update *event.ImageUpdate) bool {
	return len(m.links) > 0 || update.Image.(*metadata.Image).MirrorCount() > 0
}

// NextDeadline returns when the next KindTick is due.
func (m *Manager) NextDeadline() event.Time { return m.tickAt }

// Step applies one event.
func (m *Manager) Step(ev *event.Event, out *event.Buf) {
	m.now = ev.Now
	m.wall = ev.Wall
	m.out = out

	update, isUpdate := ev.Body.(*event.ImageUpdate)
	switch {
	case isUpdate:
		m.onImage(update.Image.(*metadata.Image))
	case ev.Kind == event.KindTick:
		m.tick()
	case ev.RequestID == event.RequestID{}:
		// A shard reports the markers that it writes after a promotion, although the Manager has not asked for them.
	default:
		m.calls.Complete(ev.RequestID, ev.Body)
	}
}

// onImage starts, updates and ends mirrors according to a new image.
func (m *Manager) onImage(image *metadata.Image) {
	m.image = image
	m.settings = m.cfg.Settings.At(image, m.cfg.Node)

	unmatched := m.links
	m.links = nil
	for def := range image.Mirrors() {
		if def.State == metadata.MirrorPromoted || def.State == metadata.MirrorRestoring {
			continue
		}
		var l *link
		if i := slices.IndexFunc(unmatched, func(l *link) bool { return l.belongsTo(def) }); i >= 0 {
			l = unmatched[i]
			unmatched = slices.Delete(unmatched, i, i+1)
		} else {
			l = newLink(m)
		}
		m.links = append(m.links, l)
		l.update(*def)
	}
	for _, l := range unmatched {
		l.close()
	}
	m.tickAt = min(m.tickAt, m.now)
}

func (m *Manager) tick() {
	if len(m.links) == 0 {
		if m.calls.Len() == 0 && m.buffered != 0 {
			invariant.Violated("MI-8: no mirror and no request is left, but %d bytes are counted", m.buffered)
		}
		m.tickAt = event.Never
		m.stats = nil
		return
	}

	m.tickAt = m.now + tickInterval
	for _, l := range m.links {
		l.tick()
	}
	if m.now >= m.statsAt {
		m.stats = m.measure()
		m.statsAt = m.now + statsInterval
	}
}

// send sends a message to a state machine of this broker. then receives the response in a later step.
func send[R event.Body](m *Manager, to event.Machine, body event.Body, then func(R)) {
	wait.Send(m.calls, m.out, to, body, then)
}

// call sends a client request to either cluster. In a later step, then receives either the response, or nil and an
// error message.
func call[R event.Body](m *Manager, req *event.MirrorCall, then func(reply R, failure string)) {
	id := m.calls.Expect(func(body event.Body) {
		result := body.(*event.MirrorResult)
		reply, _ := result.Reply.(R)
		then(reply, result.Error)
	})
	m.out.SendRequest(event.NoNode, "", uint64(id), req)
}

// describe returns the name of an error code of either cluster, after its meaning for a mirror if there is one. It
// returns "" for CodeNone.
func describe(code event.Code) string {
	if code == event.CodeNone {
		return ""
	}
	if meaning := meaningOf(code); meaning != "" {
		return fmt.Sprintf("%s (%s)", meaning, code)
	}
	return code.String()
}

func meaningOf(code event.Code) string {
	switch code {
	case event.CodeTopicAuthorizationFailed:
		return "the mirror's user needs Describe, DescribeConfigs and Read on the topic"
	case event.CodeGroupAuthorizationFailed:
		return "the mirror's user needs Describe on the group"
	case event.CodeUnknownTopicOrPartition, event.CodeUnknownTopicID, event.CodeInconsistentTopicID:
		return "the topic or partition does not exist"
	case event.CodeNotLeaderOrFollower, event.CodeLeaderNotAvailable, event.CodeFencedLeaderEpoch,
		event.CodeUnknownLeaderEpoch, event.CodeOffsetNotAvailable:
		return "the leader is changing or unavailable"
	case event.CodeNotCoordinator, event.CodeCoordinatorNotAvailable, event.CodeCoordinatorLoadInProgress:
		return "the group coordinator is unavailable"
	case event.CodeUnstableOffsetCommit:
		return "an open transaction holds its offsets"
	case event.CodeMessageTooLarge:
		return "the batch decompresses to more than a tenth of this broker's memory.max.bytes: raise that"
	case event.CodeCorruptMessage:
		return "the batch is corrupt"
	case event.CodeUnsupportedForMessageFmt:
		return "the records have a format from before Kafka 0.11, which cannot be mirrored"
	case event.CodeThrottlingQuotaExceeded:
		return "a quota is exceeded"
	case event.CodeKafkaStorageError:
		return "the broker has a storage error"
	}
	return ""
}
