package workload

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/backup"
	"github.com/highwater-log/highwater/core/event"
	coremetadata "github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/server/api/protocol"
	"github.com/highwater-log/highwater/sim/fault"
)

// Backup is a finished backup of a simulated cluster. It may be partial.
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

// backupClient is the role of a client that runs backup.Copier.
type backupClient struct {
	*script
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
	snapshot *backup.Snapshot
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

// NewBackupClient returns the client for h.Backup. It is always Done.
func NewBackupClient(id int, h *fault.Header) *Client {
	c := newClient(id, h, memberSpec(h, ""))
	c.spec.Timeout = 2 * event.Second
	b := &backupClient{
		setup: *h.Backup, rand: fault.KnobBackupClient.Rand(h.Seed).Seq(),
		objects: map[string][]byte{}, saved: []byte("{}"),
	}
	b.script = newScript(c, b.run)
	b.hasMore = func() bool { return b.requested || !b.healed && b.started < b.setup.Count }
	c.role = b
	return c
}

// Backups returns the finished backups of a client from NewBackupClient. busy is set while one is in progress or
// requested, and failure is the error of the last.
func (c *Client) Backups() (completed []Backup, busy bool, failure error) {
	b := c.role.(*backupClient)
	return b.completed, b.active || b.requested, b.failure
}

// EndBackupSchedule interrupts the backup in progress at its next step. Others start only with RequestBackup.
func (c *Client) EndBackupSchedule() {
	b := c.role.(*backupClient)
	b.healed, b.aborted = true, true
}

// RequestBackup makes a client that is not busy start a backup at its next tick.
func (c *Client) RequestBackup() {
	b := c.role.(*backupClient)
	b.requested, b.notBefore = true, 0
}

// run takes one backup.
func (b *backupClient) run() {
	b.started++
	b.requested, b.aborted, b.sent = false, false, 0
	b.snapshot = decodeSnapshot(b.saved)
	beganAt := b.now.Now
	cfg := backup.Config{FetchBytes: b.setup.FetchBytes, RetryFor: backupRetryFor}
	if !b.healed && b.setup.RetryFor > 0 {
		cfg.RetryFor = b.setup.RetryFor
	}
	b.failure = backup.NewCopier(b, cfg, b.snapshot).Run()
	if b.failure == nil || b.rand.OneIn(2) {
		b.save()
	}
	if b.failure == nil {
		b.completed = append(b.completed, Backup{decodeSnapshot(b.saved), b.objects, beganAt})
	}
	b.notBefore = b.now.Now + event.Time(b.rand.Between(1, int(b.setup.Pause/event.Microsecond)))*event.Microsecond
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

// complete sends each call when it is due, and waits until all have ended.
func (b *backupClient) complete(calls []*backupCall) {
	for {
		ended, wakeAt := true, event.Never
		for _, call := range calls {
			b.send(b.c, b.now, call)
			ended = ended && call.ended
			if b.now.Now < call.sendAt {
				wakeAt = min(wakeAt, call.sendAt)
			} else if !call.sent && !call.ended {
				wakeAt = min(wakeAt, call.giveUpAt)
			}
		}
		if ended {
			return
		}
		b.awaitEvent(wakeAt)
	}
}

// interruption returns errInterrupted if the backup must end.
func (b *backupClient) interruption() error {
	if b.aborted {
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
	for giveUpAt := b.now.Now + b.setup.Stagger; growth < wanted && b.now.Now < giveUpAt; b.sent = sent {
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
	var pending []*backupCall
	for _, call := range calls {
		at := b.now.Now
		if b.isDelayed(call.Request) {
			at += event.Time(b.rand.Below(int(b.setup.Delay/event.Microsecond))) * event.Microsecond
		}
		pending = append(pending, &backupCall{Call: call, sendAt: at, giveUpAt: at + 200*event.Millisecond})
	}
	b.complete(pending)
	results := make([]event.MirrorResult, len(calls))
	for i, call := range pending {
		results[i] = call.result
	}
	return results, b.interruption()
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
func (b *backupClient) Now() event.Time { return b.now.Now }

// WallMs implements backup.Environment.
func (b *backupClient) WallMs() int64 { return b.c.wallMs + int64(b.now.Now/event.Millisecond) }

// Sleep implements backup.Environment.
func (b *backupClient) Sleep(d event.Time, _ error) error {
	b.notBefore = b.now.Now + d
	b.wait()
	return b.interruption()
}
