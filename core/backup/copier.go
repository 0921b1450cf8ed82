package backup

import (
	"errors"
	"fmt"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/fetchsize"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/mutant"
)

// Call is a request to the cluster.
type Call struct {
	Broker event.NodeID // event.NoNode for any
	// Request is a *Metadata, *DescribeConfigs, *ListOffsets, *Fetch, *ListTransactions or *AlterConfigs.
	Request event.Body
}

// Environment is the outside world of a Copier. An error from any method ends the backup.
type Environment interface {
	// Call sends requests in parallel, and returns when each has a response, has failed or has timed out.
	Call(calls []Call) ([]event.MirrorResult, error)
	// Store appends batches to an object. They need not be durable yet.
	Store(batches [][]byte) (Location, error)
	// Report tells how many offsets remain to be copied. If resumable is set, a later Copier can continue from the
	// Snapshot as it is during the call, provided that everything stored is made durable.
	Report(remaining int64, resumable bool) error
	// Now returns the time since any fixed moment, and WallMs the Unix time in milliseconds.
	Now() event.Time
	WallMs() int64
	// Sleep waits. cause is the failure that is about to be retried, or nil.
	Sleep(d event.Time, cause error) error
}

// Config configures a Copier.
type Config struct {
	FetchBytes int32 // limit on each response
	// RetryFor is how long failures may outweigh progress before the Copier gives up the partitions that
	// fail, or the whole backup if the failures concern the cluster.
	RetryFor event.Time
	// Exclude, unless it is nil, reports whether to leave out a topic. It is not asked about internal topics.
	Exclude func(topic string) bool
}

// Limits on the steps of an attempt.
const (
	maxCatchUps  = 8                       // passes over the logs before the cut
	caughtUp     = event.Second            // a pass that is this short is the last
	maxViewAge   = 100 * event.Millisecond // at the start of the cut, unless the topics have just been read again
	maxCutRounds = 3
	markerPoll   = 2 * event.Millisecond
	markerWait   = 5 * event.Second
	minBackoff   = 20 * event.Millisecond
	maxBackoff   = event.Second
)

// A compacted log is copied again once its chunks exceed regrowthFactor times their first size, plus regrowthBytes.
// The copy would otherwise keep every value that was ever written.
const (
	regrowthFactor = 4
	regrowthBytes  = 256 << 20
)

// ErrUnavailable is wrapped by the error of a backup that gave up after failures which may be temporary.
var ErrUnavailable = errors.New("the cluster is unavailable")

// temporary is a failure after which a Copier starts another attempt.
type temporary struct {
	reason   string
	culprits []Omission // what the backup would have to give up to avoid the failure
}

func (t *temporary) Error() string { return t.reason }

func retryf(format string, args ...any) error {
	return &temporary{reason: fmt.Sprintf(format, args...)}
}

// Copier makes one backup.
type Copier struct {
	env      Environment
	cfg      Config
	snapshot *Snapshot
	cutter   *cutter

	view    *event.MetadataReply // the cluster as of the current attempt
	viewMs  int64                // the wall time before view was requested
	contact event.NodeID         // the broker for requests that any can serve
	sources map[*Log]*source     // never iterated
	copying event.Time           // spent on fetches that returned or deferred records, in the current attempt
	// progress is the part of copying that brought a log nearer to its source's goal. Its sum over all attempts is
	// finite, however busy the cluster is.
	progress  event.Time
	blamed    map[subject]int // failed attempts since the last omission; never iterated
	omitted   map[subject]Omission
	seen      map[topicKey]bool // the topics that any attempt has begun to copy
	refreshed bool              // the snapshot has been given the topics of the cluster at least once
	// fetchSize limits the next response.
	fetchSize fetchsize.Limit
}

// NewCopier returns a Copier that brings s up to date. s is empty, from an earlier backup of the same cluster, or
// from a resumable report. A log whose chunks are lost must have been set to the zero value.
func NewCopier(env Environment, cfg Config, s *Snapshot) *Copier {
	if s.Commits == nil {
		s.Commits = map[int64]Stamp{}
	}
	if t := s.Topic(metadata.OffsetsTopic); t != nil && !s.HasShareOffsets {
		for _, l := range t.Logs {
			*l = Log{}
		}
	}
	s.HasShareOffsets = true
	for _, t := range s.Topics {
		t.WasCompacted = t.WasCompacted || t.hasPolicy("compact")
		for _, l := range t.Logs {
			if t.hasPolicy("compact") && l.FirstBytes > 0 && l.Bytes() > regrowthFactor*l.FirstBytes+regrowthBytes {
				*l = Log{}
			}
		}
	}
	return &Copier{
		env: env, cfg: cfg, snapshot: s, cutter: newCutter(s, s.Commits), contact: event.NoNode,
		sources: map[*Log]*source{}, fetchSize: fetchsize.New(minFetchBytes, cfg.FetchBytes),
		blamed: map[subject]int{}, omitted: map[subject]Omission{}, seen: map[topicKey]bool{},
	}
}

// Run copies the cluster until the snapshot has a consistent cut of all but what it lists as missing. After an error
// the snapshot has no valid cut, but another Copier can continue from it if everything stored is durable.
func (c *Copier) Run() error {
	var onCluster, onCulprits event.Time // time lost to failures without and with culprits
	backoff := minBackoff
	for {
		began := c.env.Now()
		c.copying, c.progress = 0, 0
		err := c.attempt()
		c.cutter.includeAll()
		failed, again := errors.AsType[*temporary](err)
		if !again {
			return err
		}

		onCluster = max(onCluster-c.progress, 0)
		onCulprits = max(onCulprits-c.progress, 0)
		if lost := c.env.Now() - began - c.copying + backoff; len(failed.culprits) == 0 {
			onCluster += lost
		} else {
			onCulprits += lost
		}
		if onCluster > c.cfg.RetryFor {
			return fmt.Errorf("%w: %w", ErrUnavailable, err)
		}
		gaveUp := c.blame(failed.culprits, onCulprits > c.cfg.RetryFor)
		if gaveUp { // One outage shows in several steps of an attempt, so the next culprits get less time.
			onCulprits = c.cfg.RetryFor - c.cfg.RetryFor/4
		}
		if err := c.env.Sleep(backoff, err); err != nil {
			return err
		}
		backoff = min(2*backoff, maxBackoff)
		c.changeContact()
	}
}

// changeContact picks the next broker, because the last one may be down or have outdated metadata.
func (c *Copier) changeContact() {
	if c.view == nil {
		return
	}
	next := 1 + slices.IndexFunc(c.view.Brokers, func(b event.Broker) bool { return b.Node == c.contact })
	c.contact = event.NoNode
	if next < len(c.view.Brokers) {
		c.contact = c.view.Brokers[next].Node
	}
}

// attempt catches up with the logs, and tries to cut them.
func (c *Copier) attempt() error {
	if err := c.refresh(); err != nil {
		return err
	}
	previous := event.Never
	for range maxCatchUps {
		began := c.env.Now()
		if err := c.catchUp(); err != nil {
			return err
		}
		if err := c.refresh(); err != nil {
			return err
		}
		took := c.env.Now() - began
		if took < caughtUp || took > previous/2 {
			break
		}
		previous = took
	}
	if err := c.prepareCut(); err != nil {
		return err
	}
	return c.cut()
}

// prepareCut reads the configs of the topics. If that takes long, it adds the topics that have been created meanwhile,
// because a transaction that uses one of them would repeat the cut.
func (c *Copier) prepareCut() error {
	began := c.env.Now()
	if err := c.readConfigs(c.snapshot.Topics); err != nil || c.env.Now() <= began+maxViewAge {
		return err
	}
	if err := c.refresh(); err != nil {
		return err
	}
	return c.readConfigs(slices.DeleteFunc(slices.Clone(c.snapshot.Topics), func(t *Topic) bool {
		return t.Configs != nil
	}))
}

// catchUp drops what the cluster has deleted, and copies what it has now. The log start offsets change only here, so
// that no record is dropped because a transaction after the cut has consumed it.
func (c *Copier) catchUp() error {
	starts, err := c.listOffsets(event.TimestampEarliest)
	if err != nil {
		return err
	}
	for _, i := range c.activeScans() {
		c.cutter.scans[i].log.trim(starts[i])
	}
	ends, err := c.listOffsets(event.TimestampLatest)
	if err != nil {
		return err
	}
	return c.copyTo(ends, nil)
}

// cut chooses the cut, and copies the rest of it.
func (c *Copier) cut() error {
	if err := c.awaitMarkers(); err != nil {
		return err
	}
	seeds, err := c.listOffsets(event.TimestampLatest)
	if err != nil {
		return err
	}
	for range maxCutRounds {
		if err := c.copyDecided(seeds); err != nil {
			return err
		}
		closed := c.cutter.addDependencies()
		if closed {
			break
		}
	}

	if err := c.dropCreated(len(seeds)); err != nil {
		return err
	}

	for i, s := range c.cutter.scans {
		l := s.log
		if s.dropped {
			continue
		}
		if c.isOmitted(s.topic.Name, s.partition) {
			l.Cut = s.cut(min(l.Next, s.limit))
			continue
		}
		if l.Next < s.limit {
			invariant.Violated("BA-6: %s is copied up to offset %d of %d, but is not listed as missing",
				s, l.Next, s.limit)
		}
		l.Cut = s.cut(s.limit)
		if n := len(l.Gaps); n > 0 && l.Gaps[n-1].Below == 0 {
			l.Gaps[n-1].Below = seeds[i]
		}
		if l.FirstBytes == 0 {
			l.FirstBytes = l.Bytes()
		}
	}
	c.snapshot.TimeMs = c.viewMs // A topic that was created later is left out, with its acknowledged records.
	c.snapshot.Missing = c.missing()
	c.snapshot.Offsets = c.cutter.offsets()
	c.snapshot.Commits = c.cutter.commits(func(*scan, *ending) bool { return true })
	return nil
}

// copyDecided copies the logs so far that every transaction which has a marker now is complete.
func (c *Copier) copyDecided(seeds []int64) error {
	decided, err := c.listOffsets(event.TimestampLatest)
	if err != nil {
		return err
	}
	if err := c.awaitMarkers(); err != nil {
		return err
	}
	ends, err := c.listOffsets(event.TimestampLatest)
	if err != nil {
		return err
	}
	current, err := c.confirmLeaders()
	if err != nil {
		return err
	}
	createdEnds, err := c.addCreated(current)
	if err != nil {
		return err
	}
	ends = append(ends, createdEnds...)
	decided = append(decided, make([]int64, len(ends)-len(decided))...)
	seeds = append(slices.Clip(seeds), make([]int64, len(ends)-len(seeds))...)

	for i, s := range c.cutter.scans {
		if s.dropped || c.isOmitted(s.topic.Name, s.partition) {
			s.limit = s.log.Next
			continue
		}
		if s.log.Next > ends[i] {
			return c.restart(s, true, "has been truncated", remedyRepeat)
		}
		s.decided, s.limit = decided[i], ends[i]
	}
	return c.copyTo(ends, seeds)
}

// awaitMarkers waits until each transaction that is being committed now has all its markers.
func (c *Copier) awaitMarkers() error {
	if mutant.Enabled(mutant.BackupSkipsMarkerWait) {
		return nil
	}
	waiting, err := c.listCommitting()
	deadline := c.env.Now() + markerWait
	for pause := markerPoll; err == nil && len(waiting) > 0; pause = min(pause+pause/4, maxBackoff) {
		if c.env.Now() > deadline {
			return unfinished(waiting)
		}
		if err := c.env.Sleep(pause, nil); err != nil {
			return err
		}
		var committing []string
		committing, err = c.listCommitting()
		waiting = slices.DeleteFunc(waiting, func(id string) bool {
			_, still := slices.BinarySearch(committing, id)
			return !still
		})
	}
	return err
}

// unfinished returns the failure for transactions that do not get their markers.
func unfinished(ids []string) error {
	var culprits []Omission
	for _, id := range ids {
		culprits = append(culprits, Omission{
			Topic: metadata.TransactionsTopic, Partition: AllPartitions, Transaction: id,
			Reason: "has not written all its commit markers", Remedy: "see highwater txn describe",
		})
	}
	return failedBy(culprits...)
}

// listCommitting returns the transactional IDs in the state PrepareCommit, in order, apart from those given up.
func (c *Copier) listCommitting() (ids []string, err error) {
	var calls []Call
	led := map[event.NodeID][]int32{}
	if t := topicIn(c.view, metadata.TransactionsTopic); t != nil {
		req := &event.ListTransactions{States: []string{event.TxnPrepareCommit.String()}, MinDurationMs: -1}
		for _, p := range t.Partitions {
			if c.isOmitted(t.Name, p.Partition) {
				continue
			}
			if led[p.Leader.Node] == nil {
				calls = append(calls, Call{p.Leader.Node, req})
			}
			led[p.Leader.Node] = append(led[p.Leader.Node], p.Partition)
		}
	}
	results, err := c.env.Call(calls)
	if err != nil {
		return nil, err
	}
	var culprits []Omission
	for i, result := range results {
		reply, _ := result.Reply.(*event.ListTransactionsReply)
		if result.Error == "" && reply.Code != event.CodeNone {
			result.Error = reply.Code.String()
		}
		if result.Error != "" {
			for _, partition := range led[calls[i].Broker] {
				culprits = append(culprits, omissionf(metadata.TransactionsTopic, partition, remedyRepair,
					"cannot be listed on broker %d: %s", calls[i].Broker, result.Error))
			}
			continue
		}
		for _, t := range reply.Transactions {
			if _, gaveUp := c.omitted[subject{metadata.TransactionsTopic, AllPartitions, t.ID}]; !gaveUp {
				ids = append(ids, t.ID)
			}
		}
	}
	slices.Sort(ids)
	return ids, failedBy(culprits...)
}
