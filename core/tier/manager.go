package tier

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
)

// Config configures the Manager of one shard.
type Config struct {
	Machine    event.Machine
	Configured bool       // the broker has an object store
	Stopped    bool       // it does no work, as after Stop
	Interval   event.Time // between passes over all partitions
	Memory     int64      // bytes for upload buffers, manifests and the cache
	CopyRate   int64      // limit on uploads in bytes per second; 0 for none
	BlockBytes int64      // batches are read, verified and cached in blocks of about this size
	PageKeys   int        // keys per listing or deletion; 0 means 1000, the most that S3 allows
	// ManifestBytes limits the manifests in memory; 0 means half of the cache.
	ManifestBytes int64
	Alloc         func(size int) *event.Buffer
}

// Limits per shard.
const (
	maxTasks      = 8 // partitions that upload, sweep or load their manifest at a time
	uploadBuffers = 4 // data objects being filled or sent
	plansPerStep  = 64
	maxCommits    = 256 // per request
	// pollInterval is the wait for memory, journal space and other resources that send no notification.
	pollInterval = 20 * event.Millisecond
	// commitRetry is the wait for an assignment that confirms a commit, before it is sent again.
	commitRetry = 500 * event.Millisecond
	// maxRetry is the longest wait after a failed request.
	maxRetry = 5 * event.Second
	// hungCheck is how long the check of the owner may take before it is reported. A file system has no timeouts.
	hungCheck = 30 * event.Second
)

// Stats holds a Manager's metrics. The counters are totals since startup.
type Stats struct {
	Requests, Errors           [event.NumObjectOps]uint64
	UploadedBytes, LoadedBytes uint64
	BadObjects                 uint64 // reads that found an object missing or corrupt
	RemoteBytes                int64  // of the partitions that the shard leads
	PendingBytes               int64  // due for upload
	CacheBytes                 int64
	LentBuffers                int    // used by requests in flight
	Problems                   int    // partitions that have one, plus one if the store is unusable
	LastProblem                string // the most recent one, or "" while there is none
}

// Manager runs tiered storage for the partitions that one shard leads. Each step of the shard calls Begin before any
// other method, and Run after them.
type Manager struct {
	cfg       Config
	partBytes int64 // size of a data object, and the most that one request reads
	now       event.Time
	wall      int64
	out       *event.Buf
	stats     Stats

	requests map[event.IOID]request // lookups only
	sequence uint64

	stopped      bool
	cluster      string
	owned        bool // the last check found that the prefix belongs to this cluster
	wasOwned     bool // some check has found that, before or since startup
	checking     bool // a check is in flight
	checkStarted event.Time
	storeProblem string // why the last check failed
	nextPass     event.Time

	partitions []*Partition // sorted by TP
	due        []*Partition // to be planned
	waiting    []*Partition // for one of maxTasks
	loaded     []*Partition // those with manifestBytes, oldest first
	polled     []*Partition
	nextPoll   event.Time
	tasks      int

	uploads uploadQueue
	commits commitQueue
	purger  purger
	cache   cache
}

type request struct {
	*event.ObjectRequest
	then func(*event.ObjectResult)
}

// New returns a Manager without partitions.
func New(cfg Config) *Manager {
	cfg.Interval, cfg.PageKeys = cmp.Or(cfg.Interval, 30*event.Second), cmp.Or(cfg.PageKeys, 1000)
	cfg.Memory, cfg.BlockBytes = cmp.Or(cfg.Memory, 128<<20), cmp.Or(cfg.BlockBytes, 1<<20)
	m := &Manager{cfg: cfg, stopped: cfg.Stopped, requests: map[event.IOID]request{}}
	m.partBytes = min(max(cfg.Memory/(4*uploadBuffers)/cfg.BlockBytes, 1), 8) * cfg.BlockBytes
	m.cache = cache{limit: max(cfg.Memory-uploadBuffers*m.partBytes, m.partBytes), entries: map[cacheKey]*entry{}}
	m.cfg.ManifestBytes = cmp.Or(cfg.ManifestBytes, m.cache.limit/2)
	return m
}

// Begin starts a step. wall is in Unix milliseconds. Effects go to out until the next call.
func (m *Manager) Begin(now event.Time, wall int64, out *event.Buf) {
	m.now, m.wall, m.out = now, wall, out
}

// SetCluster gives the ID of the cluster, and the deleted topics whose objects this Manager must remove.
func (m *Manager) SetCluster(id string, deleted []event.UUID) {
	m.cluster = id
	m.purger.set(m, deleted)
}

// ExpectOwner records that the cluster has remote records. A store without an owner is then the wrong one, or is not
// mounted, and the Manager does not claim it.
func (m *Manager) ExpectOwner() { m.wasOwned = true }

// Stop ends all work and releases all buffers, except those of requests in flight until they complete.
func (m *Manager) Stop() {
	m.stopped, m.owned = true, false
	for len(m.uploads.ready) > 0 {
		pop(&m.uploads.ready).proceed()
	}
	for _, e := range slices.Clone(m.cache.list) {
		if !e.loading {
			m.cache.remove(m, e)
		}
	}
	for _, p := range m.partitions {
		p.notifyReaders()
	}
}

// Run does the work that is due. tick is set at most once per event, and lets uploads continue.
func (m *Manager) Run(tick bool) {
	if m.now < m.NextDeadline() {
		return
	}
	if m.inUse() && m.now >= m.nextPass {
		m.beginPass()
	}
	if len(m.polled) > 0 && m.now >= m.nextPoll {
		polled := m.polled
		m.polled = nil
		for _, p := range polled {
			p.polled = false
			p.notifyReaders()
			p.Wake()
		}
	}
	for n := 0; n < plansPerStep && (len(m.due) > 0 || m.canStartWaiting()); n++ {
		if m.canStartWaiting() { // first, so that a busy partition cannot keep its place
			p := pop(&m.waiting)
			p.waiting = false
			p.plan(true)
		} else {
			p := pop(&m.due)
			p.due = false
			p.plan(len(m.waiting) == 0)
		}
		m.out.Touch(1)
	}
	if !m.canStartWaiting() {
		m.unloadManifests(false)
	}
	if tick {
		m.uploads.run(m)
	}
	m.commits.send(m)
}

// NextDeadline returns when Run has work.
func (m *Manager) NextDeadline() event.Time {
	if !m.inUse() {
		return event.Never
	}
	if len(m.due) > 0 || m.canStartWaiting() {
		return m.now
	}
	next := min(m.nextPass, m.uploads.deadline(), m.commits.deadline())
	if len(m.polled) > 0 {
		next = min(next, m.nextPoll)
	}
	return max(next, m.now)
}

func (m *Manager) inUse() bool {
	return m.cluster != "" && !m.stopped && (m.cfg.Configured || len(m.partitions)+len(m.uploads.ready) > 0)
}

func (m *Manager) canStartWaiting() bool { return len(m.waiting) > 0 && m.tasks < maxTasks }

func pop[T any](queue *[]*T) *T {
	first := (*queue)[0]
	(*queue)[0], *queue = nil, (*queue)[1:]
	return first
}

// Stats returns the current metrics in constant time.
func (m *Manager) Stats() Stats {
	s := m.stats
	s.CacheBytes = m.cache.used
	if problem := m.StoreProblem(); problem != "" {
		s.Problems, s.LastProblem = s.Problems+1, problem
	}
	if s.Problems == 0 {
		s.LastProblem = ""
	}
	return s
}

// StoreProblem returns why the object store cannot be used, or "".
func (m *Manager) StoreProblem() string { return cmp.Or(m.storeProblem, m.purger.problem) }

// beginPass checks the owner of the prefix, and then plans every partition.
func (m *Manager) beginPass() {
	m.nextPass = m.now + m.cfg.Interval
	m.cache.expire(m)
	if m.checking { // the store is slow, and retention must not wait for it
		if m.now-m.checkStarted >= hungCheck {
			m.storeProblem = fmt.Sprintf("no response from the store in remote.storage.url for %ds: check the store",
				hungCheck/event.Second)
		}
		m.wakeAll()
		return
	}
	m.checking, m.checkStarted = true, m.now
	m.checkOwner(true)
}

func (m *Manager) wakeAll() {
	m.out.Touch(len(m.partitions) / plansPerStep)
	for _, p := range m.partitions {
		p.backingOff, p.tookActive = false, false
		p.Wake()
	}
}

// checkOwner reads the owner of the prefix. If there is none and claim is set, it first writes this cluster's ID.
func (m *Manager) checkOwner(claim bool) {
	data := make([]byte, 64)
	m.send(&event.ObjectRequest{Op: event.ObjectGet, Key: OwnerKey, Data: data}, func(r *event.ObjectResult) {
		switch owner := strings.TrimSpace(string(data[:r.N])); {
		case r.NotFound && m.wasOwned: // uploads to an empty mount point would be lost when the store returns
			m.endCheck("the object " + OwnerKey + " has disappeared from remote.storage.url: mount or repair the " +
				"store, or claim it again with 'highwater tier claim'")
		case r.NotFound && claim:
			m.out.Hit("tier/prefix-claimed")
			put := &event.ObjectRequest{
				Op: event.ObjectPut, Key: OwnerKey, Data: []byte(m.cluster + "\n"), IfAbsent: true,
			}
			m.send(put, func(r *event.ObjectResult) {
				if r.Error != "" {
					m.endCheck(r.Error)
					return
				}
				m.checkOwner(false)
			})
		case r.Error == "" && owner != m.cluster:
			m.endCheck(fmt.Sprintf("the prefix in remote.storage.url belongs to cluster %q, not to this cluster (%s): "+
				"choose another prefix, or adopt its data with 'highwater tier restore --take-over'", owner, m.cluster))
		default:
			m.endCheck(r.Error)
		}
	})
}

func (m *Manager) endCheck(problem string) {
	m.checking, m.owned, m.storeProblem = false, problem == "" && !m.stopped, problem
	m.wasOwned = m.wasOwned || m.owned
	if !m.owned {
		m.retrySoon()
	}
	m.wakeAll()
	m.purger.start(m)
}

// retrySoon brings the next pass forward after a failure.
func (m *Manager) retrySoon() { m.nextPass = min(m.nextPass, m.now+maxRetry) }

// send issues a request. then is called with its result.
func (m *Manager) send(r *event.ObjectRequest, then func(*event.ObjectResult)) {
	m.sequence++
	r.ID = event.NewIOID(m.cfg.Machine, m.sequence)
	m.requests[r.ID] = request{r, then}
	m.stats.Requests[r.Op]++
	m.out.RequestObject(r)
}

// OnResult completes a request.
func (m *Manager) OnResult(r *event.ObjectResult) {
	q, ok := m.requests[r.ID]
	if !ok {
		invariant.Violated("TS-5: result for object request %s, which is not in flight", r.ID)
	}
	delete(m.requests, r.ID)
	switch {
	case r.NotFound && q.Key == OwnerKey:
	case r.Error != "":
		m.stats.Errors[q.Op]++
	case q.Op == event.ObjectPut:
		m.stats.UploadedBytes += uint64(len(q.Data))
	default:
		m.stats.LoadedBytes += uint64(r.N)
	}
	q.then(r)
}

// badObject describes an object that cannot be used, or returns "" if there is neither a failure nor err.
func (m *Manager) badObject(key string, r *event.ObjectResult, err error) string {
	const remedy = ": restore it from a backup, or give up its records with DeleteRecords"
	switch {
	case r.NotFound:
		m.stats.BadObjects++
		return "object " + key + " is missing" + remedy
	case r.Error == "" && err != nil:
		m.stats.BadObjects++
		m.out.Hit("tier/object-corrupt")
		return "object " + key + " is corrupt (" + err.Error() + ")" + remedy
	}
	return r.Error
}

func (m *Manager) alloc(size int64) *event.Buffer {
	b := m.cfg.Alloc(int(size))
	b.Owner = m.cfg.Machine
	return b
}

func (m *Manager) position(tp event.TP) int {
	i, _ := slices.BinarySearchFunc(m.partitions, tp, func(p *Partition, tp event.TP) int { return p.tp.Compare(tp) })
	return i
}
