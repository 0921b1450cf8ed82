package operator

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/server/admin/process"
	"github.com/highwater-log/highwater/server/backup"
	"github.com/highwater-log/highwater/server/retry"
	"github.com/highwater-log/highwater/sim/check/committed"
	"github.com/highwater-log/highwater/sim/cluster"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/ledger"
	"github.com/highwater-log/highwater/sim/scenario"
)

// Report is what the operator has done.
type Report struct {
	Commands []*Command // in the order of their start
	Foreign  []string   // the keys that other programs have written to the location of the backups
	Standby  *Standby   // nil if there was none
}

// Command is one run of a command.
type Command struct {
	Line         *fault.Op
	Began, Ended event.Time
	// Options and Result are the argument and the result of its function, for the commands that promise something.
	// Result is nil unless it has succeeded.
	Options, Result any
	Err             error // ErrKilled if it was killed
	// Disturbed is set if it has had a mishap or an error of the object store, or continues a command that has.
	Disturbed  bool
	Unanswered []kmsg.Request // its requests that got no response

	// Before and After are the backups that the location had at its start and its end, for the commands that use it.
	Before, After    []backup.Entry
	Written, Deleted []string // keys of the location

	// Target is the cluster that a restore has filled, and Image its metadata at the end of the command.
	Target *cluster.Cluster
	Image  *metadata.Image
}

// ErrKilled is the Command.Err of a command that did not get to report anything.
var ErrKilled = errors.New("the process has exited")

// requestTimeout is the --timeout of the commands.
const requestTimeout = 3 * time.Second

// Operator is the scenario that runs the operator's lines of a plan.
type Operator struct {
	scenario.Base
	Report
	plan    *fault.Plan
	checker *checker

	now     event.Time
	stepAt  event.Time // of the next step; 0 for one after the current event
	timerAt event.Time // of the last event that it has scheduled
	procs   []*proc
	tasks   []*task
	current *task
	timers  []*timer

	source    *site
	addressed *site   // the cluster that has the address of source
	others    []*site // in the order of their creation
	restored  *site   // the target of the last restore
	objects   map[string][]byte
	standby   *site

	settled bool // the cluster has converged since the faults ended
	main    *proc
}

// For returns the world.Options.Scenarios that p needs: its operator, if it has one.
func For(p *fault.Plan) []scenario.Scenario {
	if p.Header.Operator == nil {
		return nil
	}
	o := &Operator{plan: p, objects: map[string][]byte{}}
	o.checker = &checker{operator: o, history: committed.New(), starts: map[*ledger.Partition][]timed[int64]{}}
	return []scenario.Scenario{o}
}

// IsOperator implements scenario.Operator.
func (*Operator) IsOperator() {}

// Attach attaches the checker of the commands.
func (o *Operator) Attach(r *scenario.Run) cluster.Hooks {
	o.source = &site{Cluster: r.Cluster}
	o.addressed = o.source
	o.main = o.spawn(o.play)
	c := o.checker
	return c.history.Hooks().Then(cluster.Hooks{
		OnStepped: c.onStepped, OnRequest: c.onRequest, OnReply: c.onReply, OnEnd: c.check,
	})
}

// wake asks for a step after the current event.
func (o *Operator) wake() { o.stepAt = 0 }

// Step does what is due.
func (o *Operator) Step(r *scenario.Run) {
	if r.Now() < o.stepAt {
		return
	}
	o.now = r.Now()
	o.expireTimers()
	for _, c := range o.others {
		o.advance(c)
	}
	o.runTasks()
	r.Approach("commands", -int64(len(o.Commands))) // The plan limits their number, like that of a client's operations.
	next := o.nextTimer()
	for _, c := range o.others {
		next = min(next, c.nextStep(o.now))
	}
	o.stepAt = next
	if next != event.Never && (next < o.timerAt || o.timerAt <= o.now) {
		o.timerAt = next
		r.Schedule(next, nil)
	}
}

// Pending lets the lines that wait for the end of the faults run.
func (o *Operator) Pending(*scenario.Run) string {
	if !o.settled {
		o.settled = true
		o.wake()
	}
	if o.main.exited {
		return ""
	}
	return "the operator is unfinished"
}

// Close ends all processes.
func (o *Operator) Close() (s scenario.Summary) {
	for _, p := range o.procs {
		p.exited = true
	}
	o.runTasks()
	for _, c := range o.others {
		s.Clusters = append(s.Clusters, c.Cluster)
	}
	return s
}

func (o *Operator) nodes() int      { return o.source.nodes() }
func (o *Operator) hasFaults() bool { return o.source.Phase() == cluster.PhaseChaos }

// wall returns the true wall time at a simulated time.
func (o *Operator) wall(at event.Time) time.Time {
	return time.UnixMilli(o.plan.Header.WallMs).Add(time.Duration(at)).UTC()
}

func (p *proc) sleep(d time.Duration) { _ = retry.Sleep(p.ctx, d) } // An interrupt may shorten it.

// play runs the lines of the plan.
func (o *Operator) play(main *proc) {
	var running []*proc
	awaitAll := func() {
		main.Await(func() bool { return !slices.ContainsFunc(running, func(p *proc) bool { return !p.exited }) })
		running = nil
	}
	for i := range o.plan.Ops {
		line := &o.plan.Ops[i]
		if !line.Operator {
			continue
		}
		if o.hasFaults() {
			main.sleep(time.Duration(line.Pause))
		}
		if line.Do == fault.DoAwaitRecovery {
			awaitAll()
			main.Await(func() bool { return o.settled })
			o.endStandby(main)
			continue
		}
		shell := o.spawn(func(shell *proc) { o.runLine(shell, line) })
		running = append(running, shell)
		if line.Mishap != fault.MishapOverlap {
			main.Await(func() bool { return shell.exited })
		}
	}
	awaitAll()
	o.endStandby(main)
}

// command is the main function of a command. It returns what the command would print.
type command func(ctx context.Context, p *proc) (result any, err error)

// runLine runs the command of a line, with its mishap.
func (o *Operator) runLine(shell *proc, line *fault.Op) {
	run, target := o.prepare(shell, line, fault.NewRand(uint64(line.Variant), fault.StreamWorkload, 107).Seq())
	if run == nil {
		return
	}
	first := o.start(line, run)
	second := first
	first.stepsLeft = line.Extra
	switch line.Mishap {
	case fault.MishapKill, fault.MishapKillRepeat:
		first.mishap = func() {
			o.source.Hit("operator/killed")
			first.exit()
		}
	case fault.MishapInterrupt:
		first.mishap = first.interrupt
	case fault.MishapPowerLoss:
		if target != nil {
			first.mishap = func() { o.cutPower(target, shell.rand.Next()) }
		}
	case fault.MishapFirewall:
		first.blocked, first.command.Disturbed = []int32{int32(line.Extra)}, true
	case fault.MishapTwice:
		second = o.start(line, run)
		first.command.Disturbed, second.command.Disturbed = true, true
	}
	shell.Await(func() bool { return first.exited && second.exited })
	repeats := line.Mishap == fault.MishapKillRepeat || line.Mishap == fault.MishapInterrupt
	if repeats && first.command.Err != nil {
		again := o.start(line, run)
		again.command.Disturbed = true
		shell.Await(func() bool { return again.exited })
	}
	if target != nil {
		o.finishRestore(shell, target)
	}
}

// start starts a command, and records it.
func (o *Operator) start(line *fault.Op, run command) *proc {
	p := o.spawn(func(p *proc) {
		result, err := run(p.ctx, p)
		p.command.Err = err
		if err != nil {
			o.notef("%s, process %d, fails: %v", line.Do, p.pid, err)
			return
		}
		p.command.Result = result
		o.notef("%s, process %d, succeeds", line.Do, p.pid)
	})
	*p.command = Command{Line: line, Began: o.now, Err: ErrKilled}
	o.Commands = append(o.Commands, p.command)
	o.notef("%s, process %d, begins with the topic %q and the mishap %q", line.Do, p.pid, line.Key, line.Mishap)
	return p
}

// notef adds a line to the trace and the timeline of the run.
func (o *Operator) notef(format string, args ...any) {
	text := fmt.Sprintf(format, args...)
	o.source.NoteCommand(text)
	if out := o.source.Observation().Trace; out != nil {
		_, _ = fmt.Fprintf(out, "operator %s: %s\n", time.Duration(o.now), text) // A trace is only an aid.
	}
}

// prepare chooses the options of a line. It returns its command, or nil if there is none to run, and the cluster that
// a restore fills.
func (o *Operator) prepare(shell *proc, line *fault.Op, s *fault.Seq) (command, *site) {
	switch line.Do {
	case fault.DoBackupCreate:
		return o.createBackup(s), nil
	case fault.DoBackupPrune:
		return o.prune(s), nil
	case fault.DoBackupVerify:
		return o.verify(), nil
	case fault.DoBackupRestore:
		return o.restore(line, s)
	case fault.DoForeignObject:
		o.putForeign(s)
	case fault.DoStandbyStart:
		o.startStandby(shell)
	case fault.DoAddressReuse:
		o.reuseAddress(shell, s)
	case fault.DoDrain, fault.DoRebalance, fault.DoMove, fault.DoMoveCancel, fault.DoElect, fault.DoDiskBalance,
		fault.DoDiskSkew, fault.DoVoterToggle:
		if o.hasFaults() { // Afterwards, the brokers must converge within a limit.
			return limited(5*time.Second, o.place(line, s)), nil
		}
	default:
		return limited(requestTimeout, o.change(line, s)), nil
	}
	return nil, nil
}

// limited returns a command that is interrupted after d.
func limited(d time.Duration, run command) command {
	return func(ctx context.Context, p *proc) (any, error) {
		ctx, cancel := process.WithTimeout(ctx, d)
		defer cancel()
		return run(ctx, p)
	}
}
