package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/backup"
	"github.com/highwater-log/highwater/core/clusterstate"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/server/admin"
	"github.com/highwater-log/highwater/server/admin/access"
	"github.com/highwater-log/highwater/server/admin/process"
	"github.com/highwater-log/highwater/server/api/protocol"
	"github.com/highwater-log/highwater/server/objectstore"
	"github.com/highwater-log/highwater/server/retry"
)

// Limits on the bytes of a fetch. Under a rate limit, fetches are small so that the brokers' load is even.
const (
	minFetch         = 128 << 10
	maxFetch         = 4 << 20
	fetchesPerSecond = 128
)

// checkpointInterval is the shortest time between checkpoints. Large ones are rarer, so that they take at most a
// twentieth of the time.
const checkpointInterval = 10 * time.Second

// Cluster is a connection to a cluster.
type Cluster struct {
	Client  admin.Client
	Timeout time.Duration // of each request
}

// CreateOptions modify Create.
type CreateOptions struct {
	Rate         int64 // bytes per second; 0 for no limit
	Full         bool  // copy everything, and share no object with earlier backups
	WithoutUsers bool
	Exclude      func(topic string) bool // see backup.Config
}

// Created is the result of Create.
type Created struct {
	Summary
	Omissions
	Resumed bool     `json:"resumed"` // it continued an interrupted backup
	Notes   []string `json:"notes,omitempty"`
	// Deleted names the topics that are left out because they were deleted during the backup.
	Deleted []string `json:"deleted_topics,omitempty"`
}

// creation is one run of Create, and the backup.Environment of its Copier.
type creation struct {
	ctx        context.Context
	repository *Repository
	cluster    Cluster
	options    CreateOptions
	lock       *lock
	manifest   *manifest
	result     Created

	uploader     *uploader
	throttle     throttle
	began        time.Time
	checkpointAt time.Time
	// candidates are the brokers that findCurrentBroker has yet to try. At first, that is the Copier's last contact.
	candidates []int32
}

// Create adds a backup of the cluster. It copies only what the previous backup, or an interrupted one, lacks. After an
// error, the earlier backups are unchanged. A partial backup is not an error.
func (r *Repository) Create(ctx context.Context, cluster Cluster, options CreateOptions) (*Created, error) {
	if err := r.checkLocation(ctx); err != nil {
		return nil, err
	}
	l, err := r.lock(ctx, "create")
	if err != nil {
		return nil, err
	}
	defer l.release(ctx)
	c := &creation{
		ctx: ctx, repository: r, cluster: cluster, options: options, lock: l, throttle: newThrottle(options.Rate),
		began: process.Now(ctx), checkpointAt: process.Now(ctx).Add(checkpointInterval),
	}
	// After an interruption, the uploads have a little time to end, so that the next run can use them.
	lingering, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	process.Go(ctx, func() {
		defer cancel()
		if _, ended := process.Receive(lingering, ctx.Done()); ended == nil {
			_ = retry.Sleep(lingering, checkpointInterval) // It ends early when Create returns.
		}
	})
	c.uploader = newUploader(lingering, r, options.Rate)

	if err := c.loadBase(); err != nil {
		return nil, err
	}
	anyBroker := func(context.Context) (kmsg.Requestor, error) { return cluster.Client, nil }
	if err := c.readAccess(anyBroker); err != nil { // A missing permission should not be found only after the copy.
		return nil, err
	}
	if err := c.copyAndCommit(); err != nil {
		if c.manifest.Summary.NewBytes > 0 && !errors.Is(err, backup.ErrOtherCluster) && c.checkpoint() == nil {
			err = fmt.Errorf("%w\nThe next backup without --full continues from what has been copied", err)
		}
		c.uploader.running.Wait()
		return nil, err
	}
	if !c.result.Partial {
		c.announce()
	}
	return &c.result, nil
}

// loadBase starts the manifest from the checkpoint or the newest backup.
func (c *creation) loadBase() error {
	r := c.repository
	ids, err := r.ids(c.ctx)
	if err != nil {
		return err
	}
	c.manifest = &manifest{}
	if len(ids) > 0 {
		c.manifest.Summary.Previous = ids[len(ids)-1]
	}
	previous := c.manifest.Summary.Previous
	if c.options.Full {
		c.manifest.Snapshot.Cluster, err = r.readOwner(c.ctx, ids)
		return err
	}

	base, err := r.readManifest(c.ctx, checkpointKey)
	c.result.Resumed = err == nil && base.Summary.Previous == previous
	switch {
	case c.result.Resumed:
	case err != nil && !errors.Is(err, objectstore.ErrNotFound) && !errors.Is(err, ErrDamaged):
		return err
	case previous == "":
		return nil
	default:
		base, err = r.readManifest(c.ctx, manifestKey(previous))
	}
	if errors.Is(err, ErrDamaged) {
		return fmt.Errorf("%w\nMake a backup that does not depend on it with --full", err)
	} else if err != nil {
		return err
	}
	c.manifest.Snapshot = base.Snapshot
	c.manifest.Snapshot.Offsets = nil
	return c.dropLostLogs()
}

// dropLostLogs makes the backup copy again each log for which the base refers to a missing object.
func (c *creation) dropLostLogs() error {
	sizes, err := c.repository.readInventory(c.ctx)
	if err != nil {
		return err
	}
	for _, t := range c.manifest.Snapshot.Topics {
		for partition, l := range t.Logs {
			at := slices.IndexFunc(l.Chunks, func(chunk backup.Chunk) bool { return sizes.check(&chunk) != nil })
			if at >= 0 {
				c.note("%s-%d was copied again, because %v", t.Name, partition, sizes.check(&l.Chunks[at]))
				*l = backup.Log{}
			}
		}
	}
	return nil
}

func (c *creation) note(format string, args ...any) {
	c.result.Notes = append(c.result.Notes, fmt.Sprintf(format, args...))
}

// readAccess reads the users, ACLs and quotas, and the configs that do not belong to a topic. Each attempt asks the
// broker that choose returns.
func (c *creation) readAccess(choose func(context.Context) (kmsg.Requestor, error)) error {
	m := c.manifest
	err := c.repository.retry(c.ctx, c.cluster, func(ctx context.Context) error {
		cl, err := choose(ctx)
		if err == nil && !c.options.WithoutUsers {
			m.Users, err = access.ReadUsers(ctx, cl)
		}
		if err == nil {
			m.ACLs, _, err = access.ReadACLs(ctx, cl)
		}
		if err == nil {
			m.Quotas, err = access.ReadQuotas(ctx, cl)
		}
		if err == nil {
			m.Configs, err = readClusterConfigs(ctx, c.cluster, cl)
		}
		if err == nil {
			err = c.confirmCluster(ctx, cl)
		}
		return err
	})
	if errors.Is(err, kerr.ClusterAuthorizationFailed) || errors.Is(err, kerr.GroupAuthorizationFailed) {
		return fmt.Errorf("%w: %w", err, backup.ErrDenied)
	}
	return err
}

// findCurrentBroker returns a broker that has applied every change that was committed before the call. One that is cut
// off from the controller keeps serving old users, ACLs, quotas and configs. Repeated calls try the brokers in turn.
func (c *creation) findCurrentBroker(ctx context.Context) (kmsg.Requestor, error) {
	if len(c.candidates) == 0 {
		var err error
		c.candidates, err = admin.RunningBrokers(ctx, c.cluster.Client)
		if len(c.candidates) == 0 {
			return nil, cmp.Or(err, error(kerr.BrokerNotAvailable))
		}
	}
	broker := admin.To(c.cluster.Client, c.candidates[0])
	c.candidates = c.candidates[1:]
	// The caller confirms the cluster after its reads, but another one may have the address only until then.
	if err := c.confirmCluster(ctx, broker); err != nil {
		return nil, err
	}
	// A broker responds to a write only when it has applied it, and so all earlier changes.
	hidden := c.manifest.Snapshot.Lacks("", backup.AllPartitions)
	return broker, admin.Do(ctx, broker, &event.ReportBackup{TimeMs: max(c.WallMs(), 0), Partial: hidden})
}

func (c *creation) copyAndCommit() error {
	cfg := backup.Config{FetchBytes: maxFetch, RetryFor: event.Time(c.repository.RetryFor), Exclude: c.options.Exclude}
	if rate := c.options.Rate; rate > 0 {
		cfg.FetchBytes = int32(min(max(rate/fetchesPerSecond, minFetch), maxFetch))
	}
	copier := backup.NewCopier(c, cfg, &c.manifest.Snapshot)
	if err := copier.Run(); err != nil {
		return err
	}
	c.result.Deleted = copier.Deleted()
	if err := c.readAccess(c.findCurrentBroker); err != nil {
		return err
	}
	if err := c.uploader.flush(); err != nil {
		return err
	}
	sizes, err := c.repository.readInventory(c.ctx)
	if err != nil {
		return err
	}
	if err := sizes.checkAll(c.manifest); err != nil {
		return err
	}
	return c.commit()
}

// commit writes the manifest under a new ID.
func (c *creation) commit() error {
	m, r := c.manifest, c.repository
	m.summarize()
	at := m.Summary.Time.Truncate(time.Second)
	if previous, err := time.Parse(idLayout, m.Summary.Previous); err == nil && !at.After(previous) {
		at = previous.Add(time.Second)
	}
	m.Summary.ID = at.Format(idLayout)
	data, err := m.encode()
	if err != nil {
		return err
	}
	err = c.lock.whileHeld(c.ctx, func() error {
		return r.Store.Put(c.ctx, manifestKey(m.Summary.ID), data, objectstore.PutOptions{IfAbsent: true})
	})
	if err != nil {
		return err
	}
	stored := make([]byte, len(data))
	if _, err := r.patient().Get(c.ctx, manifestKey(m.Summary.ID), 0, stored); err != nil {
		return err
	}
	if !slices.Equal(stored, data) {
		return fmt.Errorf("another process has written backup %s: repeat the command", m.Summary.ID)
	}
	c.result.Summary = m.Summary
	c.result.Notes = append(c.result.Notes, m.Configs.notes(clusterstate.Backup)...)
	c.result.Omissions = omissionsOf(&m.Snapshot)
	_ = r.patient().Delete(c.ctx, []string{checkpointKey}) // The next backup ignores it, because this one is newer.
	return nil
}

// announce tells the cluster of the complete backup, for its metric.
func (c *creation) announce() {
	err := c.repository.retry(c.ctx, c.cluster, func(ctx context.Context) error {
		return admin.Do(ctx, c.cluster.Client, &event.ReportBackup{TimeMs: c.manifest.Snapshot.TimeMs, Completed: true})
	})
	if err != nil {
		c.note("the backup is complete, but highwater_backup_age_seconds does not show it: %v", err)
	}
}

// checkpoint saves the snapshot for the next run. It has no credentials.
func (c *creation) checkpoint() error {
	ctx := c.uploader.ctx
	began := process.Now(ctx)
	if err := c.uploader.flush(); err != nil {
		return err
	}
	saved := manifest{Summary: Summary{Previous: c.manifest.Summary.Previous}, Snapshot: c.manifest.Snapshot}
	saved.Snapshot.Offsets = nil
	data, err := saved.encode()
	if err != nil {
		return err
	}
	if err := c.repository.patient().Repeat(ctx, func() error { return c.lock.confirm(ctx) }); err != nil {
		return err
	}
	c.checkpointAt = process.Now(ctx).Add(max(checkpointInterval, 20*process.Since(ctx, began)))
	return c.repository.transfer(ctx, func() error {
		return c.repository.Store.Put(ctx, checkpointKey, data, objectstore.PutOptions{})
	})
}

// Call implements backup.Environment. It also asks each broker for its cluster, because the client reconnects by
// itself, and another cluster may have the same address and topics.
func (c *creation) Call(calls []backup.Call) ([]event.MirrorResult, error) {
	ctx, cancel := process.WithTimeout(c.ctx, c.cluster.Timeout)
	defer cancel()
	results := make([]event.MirrorResult, len(calls))
	identities := make([]error, len(calls))
	all := process.NewGroup(ctx)
	for i, call := range calls {
		var to kmsg.Requestor = c.cluster.Client
		if _, reports := call.Request.(*event.ReportBackup); reports {
			c.candidates = []int32{int32(call.Broker)}
		}
		if call.Broker != event.NoNode {
			to = admin.To(c.cluster.Client, call.Broker)
			all.Go(func() { identities[i] = c.confirmCluster(ctx, to) })
		}
		all.Go(func() {
			if resp, err := to.Request(ctx, protocol.EncodeBackup(call.Request)); err != nil {
				results[i].Error = err.Error()
			} else {
				results[i] = protocol.DecodeBackup(call.Request, resp)
			}
		})
	}
	all.Wait()
	for i, err := range identities {
		if errors.Is(err, backup.ErrOtherCluster) {
			return nil, err
		}
		if err != nil {
			results[i] = event.MirrorResult{Error: err.Error()}
		}
	}
	return results, c.ctx.Err()
}

// Store implements backup.Environment.
func (c *creation) Store(batches [][]byte) (backup.Location, error) {
	size := 0
	for _, b := range batches {
		size += len(b)
	}
	if err := c.throttle.wait(c.ctx, size); err != nil {
		return backup.Location{}, err
	}
	c.manifest.Summary.NewBytes += int64(size)
	return c.uploader.add(batches, size)
}

// Report implements backup.Environment.
func (c *creation) Report(remaining int64, resumable bool) error {
	c.repository.report(Progress{Bytes: c.manifest.Summary.NewBytes, Remaining: remaining})
	if resumable && process.Now(c.ctx).After(c.checkpointAt) {
		return c.checkpoint()
	}
	return nil
}

// Now implements backup.Environment.
func (c *creation) Now() event.Time { return event.Time(process.Since(c.ctx, c.began)) }

// WallMs implements backup.Environment.
func (c *creation) WallMs() int64 { return process.Now(c.ctx).UnixMilli() }

// Sleep implements backup.Environment.
func (c *creation) Sleep(d event.Time, cause error) error {
	if cause != nil {
		c.repository.report(Progress{Retrying: cause})
		c.cluster.Client.ForceMetadataRefresh() // a broker may have a new address
	}
	return retry.Sleep(c.ctx, time.Duration(d))
}
