package workload

import (
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/backup"
	"github.com/highwater-log/highwater/core/event"
	coremetadata "github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/server/api/protocol"
	"github.com/highwater-log/highwater/sim/fault"
)

// Backup is a complete backup of a simulated cluster.
type Backup struct {
	Snapshot *backup.Snapshot
	Objects  map[string][]byte // shared by all backups of a client
	BeganAt  event.Time
}

const (
	backupRetryFor = 20 * event.Second
	// backupObjectBytes is the size from which the client starts another object.
	backupObjectBytes = 16 << 10
	// maxBackupCalls limits the requests of one backup during the faults, which must leave events to the other clients.
	maxBackupCalls = 300
	staggerPoll    = 40 * event.Millisecond
)

// errInterrupted ends a backup as a kill of its process would.
var errInterrupted = errors.New("the backup was interrupted")

// backupClient is the role of a client that runs backup.Copier. The Copier blocks, so it runs as a coroutine, which
// pump resumes once the calls or the sleep that it waits for have ended.
type backupClient struct {
	setup fault.BackupSetup
	rand  *fault.Seq

	saved     []byte // the snapshot that the next backup continues from, as JSON
	objects   map[string][]byte
	completed []Backup
	started   int
	failure   error // of the last backup
	healed    bool  // the faults have ended, so backups start only on request and without delays
	requested bool

	// The backup in progress.
	resume   func() (struct{}, bool) // nil if there is none
	stop     func()
	yield    func(struct{}) bool
	snapshot *backup.Snapshot
	now      event.Time
	wallMs   int64 // at time 0
	wakeAt   event.Time
	calls    []*backupCall
	sent     int
	cutting  bool
	seeding  bool // the next ListOffsets reads the seeds
	aborted  bool // it ends at its next step
}

// backupCall is a request that the Copier waits for.
type backupCall struct {
	backup.Call
	sendAt, giveUpAt event.Time
	sent, ended      bool
	result           event.MirrorResult
}

// NewBackupClient returns the client for h.Backup. It is always Done, and the caller must call StopBackups.
func NewBackupClient(id int, h *fault.Header) *Client {
	c := newClient(id, h, memberSpec(h, ""))
	c.spec.Timeout = 2 * event.Second
	c.role = &backupClient{
		setup: *h.Backup, rand: fault.NewRand(h.Seed, fault.StreamKnobs, 182).Seq(), wallMs: h.WallMs,
		objects: map[string][]byte{}, saved: []byte("{}"),
	}
	return c
}

// Backups returns the complete backups of a client from NewBackupClient. busy is set while one is in progress or
// requested, and failure is the error of the last.
func (c *Client) Backups() (completed []Backup, busy bool, failure error) {
	b := c.role.(*backupClient)
	return b.completed, b.resume != nil || b.requested, b.failure
}

// EndBackupSchedule interrupts the backup in progress at its next step. Others start only with RequestBackup.
func (c *Client) EndBackupSchedule() {
	b := c.role.(*backupClient)
	b.healed, b.aborted = true, true
}

// RequestBackup makes a client that is not busy start a backup at its next tick.
func (c *Client) RequestBackup() {
	b := c.role.(*backupClient)
	b.requested, b.wakeAt = true, 0
}

// StopBackups releases the coroutine of the backup in progress.
func (c *Client) StopBackups() {
	if b := c.role.(*backupClient); b.resume != nil {
		b.stop()
	}
}

func (b *backupClient) done(*Client) bool {
	return b.resume == nil && !b.requested && (b.healed || b.started >= b.setup.Count)
}

func (b *backupClient) deadline(*Client) event.Time {
	if len(b.calls) == 0 {
		return b.wakeAt
	}
	at := event.Never
	for _, call := range b.calls {
		switch {
		case call.sent || call.ended:
		case b.now < call.sendAt:
			at = min(at, call.sendAt)
		default:
			at = min(at, call.giveUpAt)
		}
	}
	if !slices.ContainsFunc(b.calls, isUnfinished) {
		return b.now
	}
	return at
}

func isUnfinished(call *backupCall) bool { return !call.ended }

func (b *backupClient) pump(c *Client, m Moment) {
	b.now = m.Now
	for !b.done(c) {
		for _, call := range b.calls {
			b.send(c, m, call)
		}
		if m.Now < b.wakeAt || slices.ContainsFunc(b.calls, isUnfinished) {
			return
		}
		if b.resume == nil {
			b.begin()
		}
		_, running := b.resume()
		if !running {
			b.resume, b.calls = nil, nil
			b.wakeAt = m.Now + event.Time(b.rand.Between(1, int(b.setup.Pause/event.Microsecond)))*event.Microsecond
		}
	}
}

// begin creates the coroutine of the next backup.
func (b *backupClient) begin() {
	b.started++
	b.requested, b.aborted, b.sent = false, false, 0
	b.snapshot = decodeSnapshot(b.saved)
	beganAt := b.now
	b.resume, b.stop = iter.Pull(func(yield func(struct{}) bool) {
		b.yield = yield
		cfg := backup.Config{FetchBytes: b.setup.FetchBytes, RetryFor: backupRetryFor}
		b.failure = backup.NewCopier(b, cfg, b.snapshot).Run()
		if b.failure == nil || b.rand.OneIn(2) {
			b.save()
		}
		if b.failure == nil {
			b.completed = append(b.completed, Backup{decodeSnapshot(b.saved), b.objects, beganAt})
		}
	})
}

func (b *backupClient) save() {
	var err error
	b.saved, err = json.Marshal(b.snapshot)
	if err != nil {
		panic(err)
	}
}

func decodeSnapshot(data []byte) *backup.Snapshot {
	s := new(backup.Snapshot)
	if err := json.Unmarshal(data, s); err != nil {
		panic(err)
	}
	return s
}

// send sends a call if it is due and its broker is connected, and fails it if that takes too long.
func (b *backupClient) send(c *Client, m Moment, call *backupCall) {
	if call.sent || call.ended || m.Now < call.sendAt {
		return
	}
	broker := int(call.Broker)
	if call.Broker == event.NoNode {
		broker = c.defaultBroker
	}
	if !c.ensureConnected(broker) {
		call.ended, call.result.Error = m.Now >= call.giveUpAt, "cannot connect"
		return
	}
	req := protocol.EncodeBackup(call.Request)
	req.SetVersion(backupVersions[kmsg.Key(req.Key())])
	call.sent = true
	c.callAt(m, broker, req, func(_ Moment, response kmsg.Response) {
		call.ended, call.result.Error = true, "no response"
		if response != nil {
			call.result = protocol.DecodeBackup(call.Request, ownRecords(response))
		}
	})
}

var backupVersions = map[kmsg.Key]int16{
	kmsg.Metadata: 12, kmsg.DescribeConfigs: 4, kmsg.ListOffsets: 7, kmsg.Fetch: 16, kmsg.ListTransactions: 1,
	kmsg.IncrementalAlterConfigs: 1,
}

// ownRecords copies the records of a Fetch response out of the connection's buffer.
func ownRecords(response kmsg.Response) kmsg.Response {
	if r, ok := response.(*kmsg.FetchResponse); ok {
		for _, t := range r.Topics {
			for i := range t.Partitions {
				t.Partitions[i].RecordBatches = slices.Clone(t.Partitions[i].RecordBatches)
			}
		}
	}
	return response
}

// wait suspends the coroutine until pump resumes it.
func (b *backupClient) wait() error {
	resumed := b.yield(struct{}{})
	if !resumed || b.aborted {
		return errInterrupted
	}
	return nil
}

// Call implements backup.Environment.
func (b *backupClient) Call(calls []backup.Call) ([]event.MirrorResult, error) {
	if len(calls) == 0 {
		return b.call(calls)
	}
	switch r := calls[0].Request.(type) {
	case *event.DescribeConfigs:
		b.seeding = true
	case *event.ListOffsets:
		readsSeeds := b.seeding && r.Partitions[0].Timestamp == event.TimestampLatest
		b.seeding = false
		if readsSeeds && b.setup.Stagger > 0 && !b.healed {
			return b.callStaggered(calls)
		}
	}
	return b.call(calls)
}

// callStaggered reads the end offsets of the offsets topic later than the others, as a slow shard would. A run has few
// transactions that commit offsets, so it repeats the requests until that topic has grown.
func (b *backupClient) callStaggered(calls []backup.Call) ([]event.MirrorResult, error) {
	b.cutting = false // Further delays would mostly let a leader change, which discards the cut.
	results, err := b.call(calls)
	sent, growth := b.sent, int64(0)
	wanted := int64(b.rand.Between(2, 6)) // A transaction adds a record and a marker.
	for giveUpAt := b.now + b.setup.Stagger; growth < wanted && b.now < giveUpAt; b.sent = sent {
		if err != nil || slices.ContainsFunc(results, listFailed) {
			break
		}
		if err := b.Sleep(staggerPoll, nil); err != nil {
			return nil, err
		}
		later, err := b.call(calls)
		if err != nil || slices.ContainsFunc(later, listFailed) {
			return later, err
		}
		for i, call := range calls {
			growth += takeOffsetsTopic(call.Request.(*event.ListOffsets), results[i], later[i])
		}
	}
	return results, err
}

func listFailed(r event.MirrorResult) bool {
	return r.Error != "" || slices.ContainsFunc(r.Reply.(*event.ListOffsetsReply).Partitions,
		func(p event.ListOffsetsPartitionReply) bool { return p.Code != event.CodeNone })
}

// takeOffsetsTopic copies the end offsets of the offsets topic from a later result, and returns their growth.
func takeOffsetsTopic(req *event.ListOffsets, result, later event.MirrorResult) (growth int64) {
	to, from := result.Reply.(*event.ListOffsetsReply).Partitions, later.Reply.(*event.ListOffsetsReply).Partitions
	for i, p := range req.Partitions {
		if p.Name == coremetadata.OffsetsTopic {
			growth += from[i].Offset - to[i].Offset
			to[i] = from[i]
		}
	}
	return growth
}

func (b *backupClient) call(calls []backup.Call) ([]event.MirrorResult, error) {
	b.sent += len(calls)
	if !b.healed && b.sent > maxBackupCalls {
		return nil, errInterrupted
	}
	for _, call := range calls {
		at := b.now
		if b.isDelayed(call.Request) {
			at += event.Time(b.rand.Below(int(b.setup.Delay/event.Microsecond))) * event.Microsecond
		}
		b.calls = append(b.calls, &backupCall{Call: call, sendAt: at, giveUpAt: at + 200*event.Millisecond})
	}
	err := b.wait()
	results := make([]event.MirrorResult, len(calls))
	for i, call := range b.calls {
		results[i] = call.result
	}
	b.calls = nil
	return results, err
}

// isDelayed decides whether to delay a request. Delays matter most during the cut, which follows DescribeConfigs.
func (b *backupClient) isDelayed(request event.Body) bool {
	oneIn := 16
	switch r := request.(type) {
	case *event.DescribeConfigs:
		b.cutting = true
	case *event.ListOffsets:
		b.cutting = b.cutting && r.Partitions[0].Timestamp == event.TimestampLatest
		if b.cutting {
			oneIn = 3
		}
	case *event.Fetch:
		if b.cutting {
			oneIn = 3
		}
	}
	return !b.healed && b.rand.OneIn(oneIn)
}

// Store implements backup.Environment.
func (b *backupClient) Store(batches [][]byte) (backup.Location, error) {
	name := strconv.Itoa(len(b.objects))
	if last := strconv.Itoa(len(b.objects) - 1); len(b.objects) > 0 && len(b.objects[last]) < backupObjectBytes {
		name = last
	}
	at := backup.Location{Object: name, At: int64(len(b.objects[name]))}
	b.objects[name] = append(b.objects[name], slices.Concat(batches...)...)
	return at, nil
}

// Report implements backup.Environment. It sometimes saves the snapshot, and sometimes ends the backup.
func (b *backupClient) Report(_ int64, resumable bool) error {
	if resumable && b.rand.OneIn(8) {
		b.save()
	}
	if !b.healed && b.rand.OneIn(40) {
		return fmt.Errorf("%w after %d requests", errInterrupted, b.sent)
	}
	return nil
}

// Now implements backup.Environment.
func (b *backupClient) Now() event.Time { return b.now }

// WallMs implements backup.Environment.
func (b *backupClient) WallMs() int64 { return b.wallMs + int64(b.now/event.Millisecond) }

// Sleep implements backup.Environment.
func (b *backupClient) Sleep(d event.Time, _ error) error {
	b.wakeAt = b.now + d
	return b.wait()
}
