package operator

import (
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/server/admin"
	"github.com/highwater-log/highwater/server/admin/mirrors"
	"github.com/highwater-log/highwater/server/admin/process"
	"github.com/highwater-log/highwater/server/api/protocol"
	"github.com/highwater-log/highwater/server/mirror/standby"
	"github.com/highwater-log/highwater/sim/cluster"
	"github.com/highwater-log/highwater/sim/fault"
)

// Standby is the history of a cluster that copies the users, ACLs and quotas of the plan's.
type Standby struct {
	Copies []*Copy // in order; they do not overlap
	// Settled is when the plan's cluster had recovered and the operator began to wait for a copy, or 0.
	Settled event.Time
}

// Copy is one pass of the standby.
type Copy struct {
	Began, Ended  event.Time
	Before, After *metadata.Image // of the standby; After is nil if the pass has not ended
	Problems      []string
}

const (
	standbyRefresh = 500 * time.Millisecond
	// standbyTimeout is how long the operator waits for a copy without problems, once the faults have ended.
	standbyTimeout = 30 * time.Second
)

func (o *Operator) startStandby(shell *proc) {
	if o.Standby != nil || o.addressed != o.source {
		return
	}
	o.Standby = &Standby{}
	broker := o.spawn(func(p *proc) { p.Await(func() bool { return o.standby == nil }) })
	source, own := broker.connectSource(), broker.connect(nil)
	o.standby = o.newCluster(cluster.Hooks{}, func(call *event.MirrorCall, respond func(*event.MirrorResult)) {
		broker.Go(func() { respond(o.callMirror(source, own, call)) })
	})
	c := o.standby
	own.address, own.internal = func() *site { return c }, true

	copied := "users,quotas"
	if o.plan.Header.ACLs {
		copied += ",acls"
	}
	op := &event.CreateMirror{Mirror: "standby", State: metadata.MirrorRunning, Configs: []event.ConfigEntry{
		{Key: metadata.MirrorServers, Value: "source:9092"}, {Key: metadata.MirrorCopy, Value: copied},
		{Key: metadata.MirrorTopics, Value: "none"}, {Key: metadata.MirrorGroups, Value: "none"},
		{Key: metadata.MirrorRefresh, Value: fmt.Sprint(standbyRefresh.Milliseconds())},
	}}
	if err := (mirrors.Client{Kafka: shell.connect(c), Timeout: requestTimeout}).Create(shell.ctx, op); err != nil {
		o.source.Fail(property.StandbyAccess, "the mirror of the standby cannot be created: "+err.Error())
	}
}

// callMirror executes a request of the standby's broker, as server/mirror does.
func (o *Operator) callMirror(source, own *client, call *event.MirrorCall) *event.MirrorResult {
	ctx, cancel := process.WithTimeout(own.proc.ctx, 2*requestTimeout)
	defer cancel()
	if req, ok := call.Request.(*event.MirrorCopy); ok {
		ledger := own.address().Ledger()
		c := &Copy{Began: o.now, Before: ledger.Image()}
		o.Standby.Copies = append(o.Standby.Copies, c)
		result := standby.Copy(ctx, standby.Ends{Source: source, Target: own, Explain: admin.ErrorText}, req)
		c.Ended, c.After, c.Problems = o.now, ledger.Image(), result.Problems
		o.notef("the standby has copied %s, with the problems %q", result.Summary, result.Problems)
		return &event.MirrorResult{Reply: result}
	}
	cl := own
	if call.Source != nil {
		cl = source
	}
	var to kmsg.Requestor = cl
	if call.Broker != event.NoNode {
		to = admin.To(cl, call.Broker)
	}
	resp, err := to.Request(ctx, protocol.Encode(call.Request))
	if err != nil {
		return &event.MirrorResult{Error: err.Error()}
	}
	return protocol.Decode(call.Request, resp)
}

// endStandby waits for the standby to catch up, if the faults have ended, and then shuts it down.
func (o *Operator) endStandby(main *proc) {
	if o.standby == nil {
		return
	}
	if o.settled {
		o.Standby.Settled = o.now
		ctx, cancel := process.WithTimeout(main.ctx, standbyTimeout)
		defer cancel()
		main.Await(func() bool { return ctx.Err() != nil || o.Standby.Final() != nil })
	}
	o.standby.users--
	o.standby = nil
}

// Final returns the first copy after Settled that has reported no problem, or nil.
func (s *Standby) Final() *Copy {
	for _, c := range s.Copies {
		if c.Began > s.Settled && c.After != nil && len(c.Problems) == 0 {
			return c
		}
	}
	return nil
}

// reuseAddress gives the address of the plan's cluster to an empty one for a while. To the standby and to backups, the
// cluster has lost its disks and started again. The operator often makes a backup meanwhile.
func (o *Operator) reuseAddress(shell *proc, s *fault.Seq) {
	// A standby or a location belongs to the first cluster that it meets.
	if o.addressed != o.source || o.standby != nil && len(o.Standby.Copies) == 0 {
		return
	}
	o.source.Hit("operator/address-reused")
	empty := o.newCluster(cluster.Hooks{}, nil)
	o.addressed = empty
	if len(o.list()) > 0 && s.OneIn(2) {
		p := o.start(&fault.Op{Operator: true, Do: fault.DoBackupCreate}, o.createBackup(s))
		shell.Await(func() bool { return p.exited })
	}
	shell.sleep(time.Duration(s.Between(100, 1500)) * time.Millisecond)
	o.addressed = o.source
	empty.users--
}
