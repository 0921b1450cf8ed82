package tier

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/flow"
	"github.com/highwater-log/highwater/core/invariant"
)

// Config configures the Manager of one shard.
type Config struct {
	Machine    event.Machine
	Configured bool       // the broker has an object store
	Stopped    bool       // the Manager does no work, as after Stop
	Interval   event.Time // time between passes over all partitions
	Memory     int64      // bytes for upload buffers, manifests and the cache
	CopyRate   int64      // limit on uploads in bytes per second; 0 for none
	BlockBytes int64      // batches are read, verified and cached in blocks of about this size
	PageKeys   int        // keys per listing or deletion; 0 means 1000, the most that S3 allows
	// ManifestBytes limits the manifests in memory; 0 means half of the cache.
	ManifestBytes int64
	Bulk          *flow.Limiter // the part of the outgoing link that commits leave; may be nil
	Alloc         func(size int) *event.Buffer
}

// Limits per shard.
const (
	maxTasks      = 8   // partitions that upload, sweep or load their manifest at a time
	uploadBuffers = 4   // data objects being filled or sent
	plansPerStep  = 64  // partitions that one Run plans
	maxCommits    = 256 // proposals per CommitTier request
	// pollInterval is the wait for memory, journal space and other resources that send no notification.
	pollInterval = 20 * event.Millisecond
	// commitRetry is the wait for an assignment that confirms a commit, before it is sent again.
	commitRetry = 500 * event.Millisecond
	// maxRetry is the longest wait after a failed request.
	maxRetry = 5 * event.Second
	// hungCheck is how long the check of the owner may take before it is reported. Not every wait can be canceled.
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
	reached   int64
	date      int64
	out       *event.Buf
	stats     Stats

	requests map[event.IOID]request // lookups only
	sequence uint64                 // of the last request

	stopped      bool
	cluster      string
	owned        bool   // the last check found that the prefix belongs to this cluster
	wasOwned     bool   // some check has found that, before or since startup
	disowned     uint64 // counts the checks that found another owner or none, and Stop
	checking     bool   // a check is in flight
	checkStarted event.Time
	storeProblem string // why the last check failed
	nextPass     event.Time

	partitions []*Partition // sorted by TP
	due        []*Partition // those that the next Run plans
	waiting    []*Partition // those that have a task to start, once fewer than maxTasks run
	loaded     []*Partition // those with manifestBytes, oldest first
	polled     []*Partition // those that try again at nextPoll
	nextPoll   event.Time
	tasks      int // running, including those of closed partitions

	uploads uploadQueue
	commits commitQueue
	purger  purger
	cache   cache
}

// request is an object request in flight.
type request struct {
	sent *event.ObjectRequest
	then func(*event.ObjectResult)
}

// New returns a Manager without partitions.
func New(cfg Config) *Manager {
	cfg.Interval = cmp.Or(cfg.Interval, 30*event.Second)
	cfg.Bulk = cmp.Or(cfg.Bulk, flow.NewLimiter(event.Sending))
	cfg.PageKeys = cmp.Or(cfg.PageKeys, 1000)
	cfg.Memory = cmp.Or(cfg.Memory, 128<<20)
	cfg.BlockBytes = cmp.Or(cfg.BlockBytes, 1<<20)

	// The upload buffers get about a quarter of the memory, and the cache gets the rest.
	const maxPartBlocks = 8
	partBlocks := cfg.Memory / (4 * uploadBuffers) / cfg.BlockBytes
	partBytes := min(max(partBlocks, 1), maxPartBlocks) * cfg.BlockBytes
	cacheBytes := max(cfg.Memory-uploadBuffers*partBytes, partBytes)
	cfg.ManifestBytes = cmp.Or(cfg.ManifestBytes, cacheBytes/2)

	return &Manager{
		cfg: cfg, partBytes: partBytes, stopped: cfg.Stopped, requests: map[event.IOID]request{},
		cache: cache{limit: cacheBytes, entries: map[cacheKey]*entry{}},
	}
}

// Begin starts the step of ev, and uses only its clocks. Effects go to out until the next call.
func (m *Manager) Begin(ev *event.Event, out *event.Buf) {
	m.now = ev.Now
	m.reached = ev.Reached()
	m.date = ev.Date()
	m.out = out
}

// SetCluster gives the ID of the cluster, and the deleted topics whose objects this Manager must remove.
func (m *Manager) SetCluster(id string, deleted []event.UUID) {
	m.cluster = id
	m.purger.set(m, deleted)
}

// SetCopyRate changes Config.CopyRate. A new rate ends the current pause of the uploads, which the old one has set.
func (m *Manager) SetCopyRate(rate int64) {
	if rate != m.cfg.CopyRate {
		m.cfg.CopyRate = rate
		m.uploads.notBefore = 0
	}
}

// ExpectOwner records that the cluster has remote records. A store without an owner is then the wrong one, or is not
// mounted, and the Manager does not claim it.
func (m *Manager) ExpectOwner() { m.wasOwned = true }

// Stop ends all work and releases all buffers, except those of requests in flight until they complete.
func (m *Manager) Stop() {
	m.stopped = true
	m.owned = false
	m.disowned++
	m.uploads.retry(event.Never)
	for len(m.uploads.ready) > 0 {
		u := pop(&m.uploads.ready)
		u.proceed() // the prefix no longer counts as owned, so this ends the upload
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
		m.wakePolled()
	}
	m.uploads.retry(m.now)
	m.planPartitions()
	if !m.canStartWaiting() { // otherwise a waiting task is about to need its manifest
		m.unloadManifests(false)
	}
	if tick {
		m.uploads.run(m)
	}
	m.commits.send(m)
}

func (m *Manager) wakePolled() {
	polled := m.polled
	m.polled = nil
	for _, p := range polled {
		p.polled = false
		p.notifyReaders()
		p.Wake()
	}
}

// planPartitions plans up to plansPerStep partitions. Those that wait to start a task go first, so that a partition
// that always has work cannot starve them.
func (m *Manager) planPartitions() {
	for range plansPerStep {
		switch {
		case m.canStartWaiting():
			p := pop(&m.waiting)
			p.waiting = false
			p.plan(true)
		case len(m.due) > 0:
			p := pop(&m.due)
			p.due = false
			p.plan(len(m.waiting) == 0)
		default:
			return
		}
		m.out.Touch(1)
	}
}

// NextDeadline returns when Run has work.
func (m *Manager) NextDeadline() event.Time {
	if !m.inUse() {
		return event.Never
	}
	if len(m.due) > 0 || m.canStartWaiting() {
		return m.now
	}
	next := min(m.nextPass, m.uploads.deadline(m), m.uploads.nextRetry(), m.commits.deadline())
	if len(m.polled) > 0 {
		next = min(next, m.nextPoll)
	}
	return max(next, m.now)
}

// inUse reports whether the Manager makes passes. Without a store it does so only while it has tiered partitions.
func (m *Manager) inUse() bool {
	hasWork := len(m.partitions) > 0 || len(m.uploads.ready) > 0 || len(m.uploads.retries) > 0
	return m.cluster != "" && !m.stopped && (m.cfg.Configured || hasWork)
}

func (m *Manager) canStartWaiting() bool { return len(m.waiting) > 0 && m.tasks < maxTasks }

// pop removes and returns the first element of a queue.
func pop[T any](queue *[]*T) *T {
	first := (*queue)[0]
	(*queue)[0] = nil
	*queue = (*queue)[1:]
	return first
}

// Stats returns the current metrics in constant time.
func (m *Manager) Stats() Stats {
	s := m.stats
	s.CacheBytes = m.cache.used
	if problem := m.StoreProblem(); problem != "" {
		s.Problems = s.Problems + 1
		s.LastProblem = problem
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
	if !m.checking {
		m.checking = true
		m.checkStarted = m.now
		m.checkOwner(true)
		return
	}

	// The previous check is still in flight. Retention must not wait for a slow store.
	if m.now-m.checkStarted >= hungCheck {
		m.storeProblem = fmt.Sprintf("no response from the store in remote.storage.url for %ds: check the store",
			hungCheck/event.Second)
	}
	m.wakeAll()
}

// wakeAll plans every partition, and lifts the limits that last for one pass.
func (m *Manager) wakeAll() {
	m.out.Touch(len(m.partitions) / plansPerStep)
	for _, p := range m.partitions {
		p.backingOff = false
		p.tookActive = false
		p.Wake()
	}
}

// checkOwner reads the owner of the prefix. If there is none and claim is set, it first writes this cluster's ID.
func (m *Manager) checkOwner(claim bool) {
	get := &event.ObjectRequest{Op: event.ObjectGet, Key: OwnerKey, Data: make([]byte, 64)}
	m.send(get, func(result *event.ObjectResult) {
		owner := strings.TrimSpace(string(get.Data[:result.N]))
		isForeign := result.Error == "" && owner != m.cluster
		if result.NotFound || isForeign {
			m.disowned++
		}
		switch {
		case result.NotFound && m.wasOwned:
			// This may be an empty mount point. Uploads to it would be lost when the store returns.
			m.endCheck("the object " + OwnerKey + " has disappeared from remote.storage.url: mount or repair the " +
				"store, or claim it again with 'highwater tier claim'")
		case result.NotFound && claim:
			m.claimPrefix()
		case isForeign:
			m.endCheck(fmt.Sprintf("the prefix in remote.storage.url belongs to cluster %q, not to this cluster (%s): "+
				"choose another prefix, or adopt its data with 'highwater tier restore --take-over'", owner, m.cluster))
		default:
			m.endCheck(result.Error)
		}
	})
}

// claimPrefix writes this cluster's ID as the owner. It then reads the owner again, because another cluster may have
// been first.
func (m *Manager) claimPrefix() {
	m.out.Hit("tier/prefix-claimed")
	put := &event.ObjectRequest{Op: event.ObjectPut, Key: OwnerKey, Data: []byte(m.cluster + "\n"), IfAbsent: true}
	m.send(put, func(result *event.ObjectResult) {
		if result.Error != "" {
			m.endCheck(result.Error)
			return
		}
		m.checkOwner(false)
	})
}

// endCheck records the result of checkOwner. problem is "" if this cluster owns the prefix.
func (m *Manager) endCheck(problem string) {
	m.checking = false
	m.storeProblem = problem
	m.owned = problem == "" && !m.stopped
	if m.owned {
		m.wasOwned = true
	} else {
		m.retrySoon()
	}
	m.wakeAll()
	m.purger.start(m)
}

// retrySoon brings the next pass forward after a failure.
func (m *Manager) retrySoon() { m.nextPass = min(m.nextPass, m.now+maxRetry) }

// send issues a request. then is called with its result.
func (m *Manager) send(req *event.ObjectRequest, then func(*event.ObjectResult)) {
	modifies := req.Op == event.ObjectPut || req.Op == event.ObjectDelete
	if modifies && !m.owned && req.Key != OwnerKey {
		invariant.Violated("TS-6: %s request (key %q, %d more) for a prefix that the cluster is not known to own",
			req.Op, req.Key, len(req.Keys))
	}
	m.sequence++
	req.ID = event.NewIOID(m.cfg.Machine, m.sequence)
	m.requests[req.ID] = request{req, then}
	m.stats.Requests[req.Op]++
	m.out.RequestObject(req)
}

// OnResult completes a request.
func (m *Manager) OnResult(result *event.ObjectResult) {
	req, ok := m.requests[result.ID]
	if !ok {
		invariant.Violated("TS-5: result for object request %s, which is not in flight", result.ID)
	}
	delete(m.requests, result.ID)

	switch {
	case result.NotFound && req.sent.Key == OwnerKey:
		// A new prefix has no owner, so this does not count as an error.
	case result.Error != "":
		m.stats.Errors[req.sent.Op]++
	case req.sent.Op == event.ObjectPut:
		m.stats.UploadedBytes += uint64(len(req.sent.Data))
	default:
		m.stats.LoadedBytes += uint64(result.N)
	}
	req.then(result)
}

// badObject describes why an object cannot be used, and counts it if it is missing or corrupt. err is the error from
// decoding or verifying it. The description is "" if the object is intact.
func (m *Manager) badObject(key string, result *event.ObjectResult, err error) string {
	const remedy = ": restore it from a backup, or give up its records with DeleteRecords"
	switch {
	case result.NotFound:
		m.stats.BadObjects++
		return "object " + key + " is missing" + remedy
	case result.Error == "" && err != nil:
		m.stats.BadObjects++
		m.out.Hit("tier/object-corrupt")
		return "object " + key + " is corrupt (" + err.Error() + ")" + remedy
	}
	return result.Error
}

func (m *Manager) alloc(size int64) *event.Buffer {
	b := m.cfg.Alloc(int(size))
	b.Owner = m.cfg.Machine
	return b
}

// position returns the index that tp has, or would have, in m.partitions.
func (m *Manager) position(tp event.TP) (i int, found bool) {
	return slices.BinarySearchFunc(m.partitions, tp, func(p *Partition, tp event.TP) int { return p.tp.Compare(tp) })
}
