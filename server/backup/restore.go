package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/highwater-log/highwater/core/backup"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/mirror"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/server/admin"
	"github.com/highwater-log/highwater/server/admin/access"
	"github.com/highwater-log/highwater/server/admin/process"
)

// Parts of a backup that RestoreOptions.Without can name.
const (
	PartOffsets = "offsets"
	PartUsers   = "users"
	PartACLs    = "acls"
	PartQuotas  = "quotas"
	PartConfigs = "configs" // of groups, client metrics subscriptions and the cluster
)

// ErrInexact is wrapped by the error for a time whose state the backup may not have completely.
var ErrInexact = errors.New("the backups may lack records of that time")

// RestoreOptions modify Restore.
type RestoreOptions struct {
	// ID names the backup. If it is "", Restore uses the backups before and after Until, or else that of an
	// unfinished restore with the same options, or else the newest.
	ID string
	// Topics, if there are any, are restored into a cluster that may be in use, with their groups' offsets. Otherwise
	// everything is restored into a cluster without topics.
	Topics       []string
	As           string    // the new name of the only topic, or ""
	Until        time.Time // the zero value for the time of the backup
	AllowInexact bool      // continue despite ErrInexact
	AllowExpiry  bool      // continue despite admin.ErrWouldExpire
	Without      []string
	Replicas     int               // 0 for as many as before, or as there are brokers
	Configs      map[string]string // override those of every topic
	Rate         int64             // bytes per second; 0 for no limit
	DryRun       bool
}

// Restored is the result of Restore.
type Restored struct {
	Backup  string          `json:"backup"`
	Time    time.Time       `json:"time"` // of the restored state
	Topics  []RestoredTopic `json:"topics"`
	Groups  int             `json:"groups"`
	Offsets int             `json:"offsets"`
	Users   int             `json:"users"` // that the cluster lacked, as for the next three
	ACLs    int             `json:"acls"`
	Quotas  int             `json:"quotas"`
	Configs int             `json:"configs"`
	Notes   []string        `json:"notes,omitempty"`
	DryRun  bool            `json:"dry_run"`

	Earlier []string `json:"earlier_backups,omitempty"` // the IDs of the other backups that were used
	Partial bool     `json:"partial"`                   // Missing is not empty
	Omissions
	// SkippedConfigs has the stored configs whose keys no longer exist, as "KEY=VALUE of RESOURCE".
	SkippedConfigs []string `json:"skipped_configs,omitempty"`
}

// RestoredTopic describes a topic. Records and Bytes include aborted transactions, and omit what an interrupted
// restore had written.
type RestoredTopic struct {
	Name       string `json:"name"`
	Partitions int    `json:"partitions"`
	Replicas   int    `json:"replicas"`
	Records    int64  `json:"records"`
	Bytes      int64  `json:"bytes"`
}

// restoration is one run of Restore.
type restoration struct {
	repository *Repository
	cluster    Cluster
	options    RestoreOptions
	continues  bool      // see backup.Request
	manifest   *manifest // with only what is to be restored
	mirror     string    // the name of the mirror that keeps clients from writing the topics
	topics     []*targetTopic
	configs    []configResource // to be set
	result     Restored
}

// Restore brings a backup into a cluster. It changes nothing that the cluster already has. After an error or an
// interruption the new topics stay read-only, until a Restore with the same options finishes or Cancel removes them.
func (r *Repository) Restore(ctx context.Context, cluster Cluster, options RestoreOptions) (*Restored, error) {
	x, err := r.findUnfinished(ctx, cluster, options)
	if err == nil && x == nil {
		x = &restoration{repository: r, cluster: cluster, options: options}
		err = x.load(ctx)
	}
	if err != nil {
		return nil, err
	}
	if err := x.selectConfigs(ctx); err != nil {
		return nil, err
	}
	state, err := x.checkTarget(ctx)
	if err != nil {
		return nil, err
	}
	if err := x.selectAccess(ctx); err != nil {
		return nil, err
	}
	if err := x.checkRetention(process.Now(ctx), state != ""); err != nil {
		return nil, err
	}
	x.notePolicies()

	if options.DryRun {
		err = x.measure(ctx)
	} else if err = x.apply(ctx, state); err != nil {
		err = fmt.Errorf(
			"%w\nThe restore of backup %s is unfinished. Repeat the command to continue it, or remove its "+
				"topics with highwater backup restore --cancel", err, x.result.Backup)
	}
	if err != nil {
		return nil, err
	}
	x.summarize()
	return &x.result, nil
}

// findUnfinished returns the loaded restoration that an earlier run with the same options has begun, if newer backups
// have been made since. Otherwise it returns nil.
func (r *Repository) findUnfinished(ctx context.Context, c Cluster, options RestoreOptions) (*restoration, error) {
	if options.ID != "" || !options.Until.IsZero() {
		return nil, nil
	}
	ids, err := r.ids(ctx)
	if err != nil || len(ids) < 2 {
		return nil, err
	}
	var all []restoreMirror
	err = r.retry(ctx, c, func(ctx context.Context) (err error) {
		all, err = describeMirrors(ctx, c, "")
		return err
	})
	if err != nil {
		return nil, err
	}
	for _, mirror := range all {
		x := &restoration{repository: r, cluster: c, options: options, continues: true}
		x.options.ID, _, _ = strings.Cut(strings.TrimPrefix(mirror.Name, mirrorPrefix), "-")
		if !slices.Contains(ids[:len(ids)-1], x.options.ID) {
			continue
		}
		err := x.load(ctx) // An error concerns this restore only if the names match.
		if x.mirror == mirror.Name {
			x.note("continued the unfinished restore of backup %s, although backup %s is newer",
				x.options.ID, ids[len(ids)-1])
			return x, err
		}
	}
	return nil, nil
}

func (x *restoration) note(format string, args ...any) {
	x.result.Notes = append(x.result.Notes, fmt.Sprintf(format, args...))
}

// plan returns what to restore, and the manifest of the newest backup that it uses.
func (x *restoration) plan(ctx context.Context) (*backup.Plan, *manifest, error) {
	r, o := x.repository, &x.options
	ids, err := r.ids(ctx)
	if err == nil && o.ID != "" {
		err = requireIDs(ids, o.ID)
	}
	if err := cmp.Or(err, requireIDs(ids)); err != nil {
		return nil, nil, err
	}
	headers, err := r.readHeaders(ctx, ids)
	if err != nil {
		return nil, nil, err
	}
	req := backup.Request{Backup: o.ID, Selects: o.selects, Continues: x.continues}
	if !o.Until.IsZero() {
		req.UntilMs = new(o.Until.UnixMilli())
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	a := &archive{ctx: ctx, repository: r}
	plan, err := backup.PlanRestore(a, headers, req)
	if err != nil {
		return nil, nil, err
	}
	m, err := a.manifest(plan.Backups[0])
	return plan, m, err
}

// selects is the Selects of a backup.Request.
func (o *RestoreOptions) selects(topic string) bool {
	switch {
	case topic == metadata.OffsetsTopic:
		return !slices.Contains(o.Without, PartOffsets)
	case len(o.Topics) > 0:
		return slices.Contains(o.Topics, topic)
	}
	return !strings.HasPrefix(topic, mirror.CanaryTopicPrefix) // the target may have its own canary
}

// load chooses what to restore, and checks that its objects exist.
func (x *restoration) load(ctx context.Context) error {
	o := &x.options
	plan, m, err := x.plan(ctx)
	if err != nil {
		return err
	}
	m.Snapshot = *plan.Snapshot
	m.Snapshot.Topics = slices.DeleteFunc(m.Snapshot.Topics, func(t *backup.Topic) bool { return !t.IsRestored() })
	id, withOffsets := plan.Backups[0], o.selects(metadata.OffsetsTopic)
	for _, name := range o.Topics {
		if m.Snapshot.Topic(name) == nil {
			return fmt.Errorf(
				"backup %s has no topic %q: if it was deleted or left out, choose an earlier one with --backup",
				id, name)
		}
	}
	x.manifest = m
	x.result = Restored{
		Backup: id, Earlier: plan.Backups[1:], Time: time.UnixMilli(m.Snapshot.TimeMs).UTC(), Notes: plan.Notes,
		Partial: len(m.Snapshot.Missing) > 0, Omissions: omissionsOf(&m.Snapshot), DryRun: o.DryRun,
	}
	if x.result.Partial && !o.Until.IsZero() && !o.AllowInexact {
		return fmt.Errorf("%w:\n  %s\nNothing was changed. Restore the rest with --allow-inexact, or a whole backup "+
			"with --backup %s", ErrInexact, strings.Join(x.result.Lines(), "\n  "), strings.Join(plan.Backups, " or "))
	}

	identity := slices.Clone(x.result.Earlier) // A restore must not continue one that has written other batches.
	for _, t := range m.Snapshot.Topics {
		x.skipObsolete(configResource{event.ResourceTopic, t.Name, t.Configs})
		x.topics = append(x.topics, &targetTopic{source: t, name: cmp.Or(o.As, t.Name)})
		identity = append(identity, t.Name, t.ID.String())
	}
	identity = append(identity, o.As, fmt.Sprint(x.result.Time.UnixMilli(), withOffsets || o.Until.IsZero()))
	x.mirror = fmt.Sprintf("%s%s-%08x", mirrorPrefix, id, record.Checksum([]byte(strings.Join(identity, " "))))

	sizes, err := x.repository.readInventory(ctx)
	if err != nil {
		return err
	}
	return sizes.checkAll(m)
}

// selectAccess keeps the users, ACLs and quotas that are wanted and that the cluster lacks.
func (x *restoration) selectAccess(ctx context.Context) error {
	m, cl := x.manifest, x.cluster.Client
	wants := func(part string) bool { return len(x.options.Topics) == 0 && !slices.Contains(x.options.Without, part) }
	if !wants(PartUsers) {
		m.Users = nil
	}
	if !wants(PartACLs) {
		m.ACLs = nil
	}
	if !wants(PartQuotas) {
		m.Quotas = nil
	}

	var has manifest
	enforced := true
	err := x.repository.retry(ctx, x.cluster, func(ctx context.Context) (err error) {
		if len(m.Users) > 0 {
			has.Users, err = access.ReadUsers(ctx, cl)
		}
		if err == nil && len(m.ACLs) > 0 {
			has.ACLs, enforced, err = access.ReadACLs(ctx, cl)
		}
		if err == nil && len(m.Quotas) > 0 {
			has.Quotas, err = access.ReadQuotas(ctx, cl)
		}
		return err
	})
	if err != nil {
		return err
	}
	if !enforced {
		return fmt.Errorf("the backup has %d ACL(s), but the cluster does not enforce any: set %s on its brokers, or "+
			"add --without acls", len(m.ACLs), metadata.Authorizer)
	}

	users := access.Missing(m.Users, has.Users, func(u access.User) string { return u.Name })
	if kept := len(m.Users) - len(users); kept > 0 {
		x.note("%d user(s) already exist, and keep their current passwords", kept)
	}
	quotas := access.Missing(m.Quotas, has.Quotas, access.QuotaKey)
	if kept := len(m.Quotas) - len(quotas); kept > 0 {
		x.note("%d entities already have quotas, and keep them", kept)
	}
	m.Users, m.Quotas = users, quotas
	m.ACLs = access.Missing(m.ACLs, has.ACLs, func(a admin.ACL) admin.ACL { return a })
	return nil
}

// apply changes the cluster. The ACLs come before the records that they protect, and the users after everything that
// their applications need. state is that of the mirror, or "" if it does not exist.
func (x *restoration) apply(ctx context.Context, state string) error {
	m := x.manifest
	if err := inSteps(ctx, x, m.ACLs, access.PutACLs); err != nil {
		return err
	}
	if state != metadata.MirrorPromoted {
		if err := x.restoreTopics(ctx); err != nil {
			return err
		}
	}
	if err := inSteps(ctx, x, m.Quotas, access.PutQuotas); err != nil {
		return err
	}
	if err := inSteps(ctx, x, m.Users, func(ctx context.Context, cl admin.Client, part []access.User) error {
		return access.PutUsers(ctx, cl, part)
	}); err != nil {
		return err
	}
	return x.repository.retry(ctx, x.cluster, func(ctx context.Context) error {
		return deleteMirror(ctx, x.cluster, x.mirror)
	})
}

// inSteps calls put for a few items at a time, so that each step fits within the timeout.
func inSteps[T any](
	ctx context.Context, x *restoration, items []T, put func(context.Context, admin.Client, []T) error,
) error {
	const itemsPerStep = 100
	for part := range slices.Chunk(items, itemsPerStep) {
		step := func(ctx context.Context) error { return put(ctx, x.cluster.Client, part) }
		if err := x.repository.retry(ctx, x.cluster, step); err != nil {
			return err
		}
	}
	return nil
}

// measure counts what a restore would write. It reads only the chunks that are restored in part.
func (x *restoration) measure(ctx context.Context) error {
	var buffer []byte
	for _, t := range x.topics {
		for partition, l := range t.source.Logs {
			replay := backup.NewReplay(l)
			t.replays = append(t.replays, replay)
			for i := range l.Chunks {
				switch c := &l.Chunks[i]; {
				case replay.IsWhole(c):
					replay.Count(c)
				case replay.Needs(c):
					batches, err := x.repository.readChunk(ctx, c, &buffer)
					if err != nil {
						return inChunk(err, t.source.Name, partition, c)
					}
					replay.Add(batches)
				}
			}
		}
	}
	return nil
}

func (x *restoration) summarize() {
	m, r := x.manifest, &x.result
	r.Groups, r.Offsets = countGroups(m.Snapshot.Offsets), len(m.Snapshot.Offsets)
	r.Users, r.ACLs, r.Quotas = len(m.Users), len(m.ACLs), len(m.Quotas)
	r.Topics = []RestoredTopic{}
	for _, t := range x.topics {
		sum := RestoredTopic{Name: t.name, Partitions: len(t.source.Logs), Replicas: t.replicas}
		for _, replay := range t.replays {
			sum.Records += replay.Records
			sum.Bytes += replay.Bytes
		}
		r.Topics = append(r.Topics, sum)
	}
}
