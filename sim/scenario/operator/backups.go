package operator

import (
	"context"
	"time"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/server/backup"
	"github.com/highwater-log/highwater/sim/cluster"
	"github.com/highwater-log/highwater/sim/fault"
)

// list returns the backups that the location has now.
func (o *Operator) list() []backup.Entry {
	entries, _ := (&backup.Repository{Store: store{objects: o.objects}}).List(context.Background()) // It cannot fail.
	return entries
}

// withRepository returns a command that uses the location of the backups.
func (o *Operator) withRepository(
	retryFor time.Duration, options any, run func(context.Context, *proc, *backup.Repository) (any, error),
) command {
	return func(ctx context.Context, p *proc) (any, error) {
		p.command.Options, p.command.Before = options, o.list()
		defer func() { p.command.After = o.list() }()
		return run(ctx, p, &backup.Repository{Store: store{o.objects, p}, RetryFor: retryFor})
	}
}

func (o *Operator) createBackup(s *fault.Seq) command {
	options := backup.CreateOptions{Full: s.OneIn(10), WithoutUsers: s.OneIn(20)}
	if s.OneIn(8) {
		options.Rate = 1 << 20
	}
	if excluded := fault.Pick(s, o.plan.Header.Topics...).Name; s.OneIn(12) {
		options.Exclude = func(topic string) bool { return topic == excluded }
	}
	retryFor := fault.Pick[time.Duration](s, 100, 100, 500, 2000) * time.Millisecond
	return o.withRepository(retryFor, options, func(ctx context.Context, p *proc, r *backup.Repository) (any, error) {
		return r.Create(ctx, backup.Cluster{Client: p.connectSource(), Timeout: requestTimeout}, options)
	})
}

func (o *Operator) prune(s *fault.Seq) command {
	options := backup.PruneOptions{Unfinished: s.OneIn(4), DryRun: s.OneIn(8)}
	switch backups := o.list(); {
	case len(backups) > 0 && s.OneIn(5):
		options.IDs = []string{fault.Pick(s, backups...).ID}
	case s.OneIn(20):
		options.IDs = []string{"19700101T000000Z"}
	case s.OneIn(3):
		options.KeepSince = o.wall(o.now - event.Time(s.Below(3000))*event.Millisecond)
	default:
		options.KeepLast = fault.Pick(s, 1, 1, 2, 3)
	}
	run := func(ctx context.Context, _ *proc, r *backup.Repository) (any, error) { return r.Prune(ctx, options) }
	return o.withRepository(time.Second, options, run)
}

func (o *Operator) verify() command {
	return o.withRepository(time.Second, nil, func(ctx context.Context, _ *proc, r *backup.Repository) (any, error) {
		return r.Verify(ctx)
	})
}

// putForeign writes an object of another program. A location without backups rarely gets one, because the first backup
// would refuse it for good.
func (o *Operator) putForeign(s *fault.Seq) {
	key := fault.Pick(s, "notes.txt", "backups/notes.txt", "locks/other.json", "data/orders-0/00000000",
		"data/00000000")
	if runs := (store{objects: o.objects}).keys("data/2"); len(runs) > 0 && s.OneIn(3) {
		key = fault.Pick(s, runs...) + ".copy"
	}
	if len(o.list()) > 0 || s.OneIn(20) {
		o.objects[key] = []byte("foreign")
		o.Foreign = append(o.Foreign, key)
	}
}

// restore returns a restore of everything into a new cluster, or of one topic, often into the cluster of an earlier
// restore.
func (o *Operator) restore(line *fault.Op, s *fault.Seq) (command, *site) {
	backups := o.list()
	if len(backups) == 0 {
		return nil, nil
	}
	options := backup.RestoreOptions{
		AllowInexact: !s.OneIn(5), DryRun: s.OneIn(20), AllowExpiry: true,
		Configs: map[string]string{"retention.ms": "-1", "remote.storage.enable": "false"},
	}
	if line.Value == fault.RestoreUntil {
		options.Until = o.drawUntil(backups, s)
	} else if s.OneIn(3) {
		options.ID = fault.Pick(s, backups...).ID
	}
	if s.OneIn(5) {
		options.Topics = []string{fault.Pick(s, line.Key, fault.Pick(s, o.plan.Header.Topics...).Name)}
		options.As = fault.Pick(s, "", options.Topics[0]+"-before")
	}
	if len(options.Topics) > 0 && o.restored != nil && o.restored.users == 0 {
		o.use(o.restored)
	} else {
		o.restored = o.newCluster(cluster.Hooks{}, nil)
	}
	target := o.restored
	run := func(ctx context.Context, p *proc, r *backup.Repository) (any, error) {
		p.command.Target = target.Cluster
		result, err := r.Restore(ctx, backup.Cluster{Client: p.connect(target), Timeout: requestTimeout}, options)
		p.command.Image = target.Ledger().Image()
		return result, err
	}
	return o.withRepository(5*time.Second, options, run), target
}

// drawUntil returns a time to restore. Mostly, that is the start of a command between the oldest and the newest backup,
// as for an operator who undoes a mistake.
func (o *Operator) drawUntil(backups []backup.Entry, s *fault.Seq) time.Time {
	first, last := backups[0].Time, backups[len(backups)-1].Time
	var times []time.Time
	for _, c := range o.Commands {
		if at := o.wall(c.Began); at.After(first) && at.Before(last) {
			times = append(times, at)
		}
	}
	if len(times) > 0 && !s.OneIn(5) {
		return fault.Pick(s, times...)
	}
	return o.wall(event.Time(s.Next() % uint64(o.now)))
}

// finishRestore lets the target apply its retention, and then suspends it. It cancels most of the restores that are
// unfinished.
func (o *Operator) finishRestore(shell *proc, target *site) {
	if target.Ledger().Image().MirrorCount() > 0 && !shell.rand.OneIn(4) {
		line := &fault.Op{Operator: true, Do: DoCancelRestore}
		p := o.start(line, limited(requestTimeout, func(ctx context.Context, p *proc) (any, error) {
			result, err := backup.Cancel(ctx, backup.Cluster{Client: p.connect(target), Timeout: requestTimeout}, false)
			p.command.Image = target.Ledger().Image()
			return result, err
		}))
		shell.Await(func() bool { return p.exited })
	}
	shell.sleep(400 * time.Millisecond)
	target.users--
}

// DoCancelRestore is the operation of a Command that has no line in the plan, and follows an unfinished restore.
const DoCancelRestore = "backup-restore-cancel"
