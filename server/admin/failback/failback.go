// Package failback makes a former source a mirror of its promoted standby, as a Kafka client of both.
// core/mirror/failback decides where each partition is truncated (docs/internals/design/recovery.md#failback).
package failback

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sync/errgroup"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	core "github.com/highwater-log/highwater/core/mirror/failback"
	"github.com/highwater-log/highwater/server/admin"
	"github.com/highwater-log/highwater/server/admin/mirrors"
	"github.com/highwater-log/highwater/server/api/protocol"
	"github.com/highwater-log/highwater/server/mirror"
	"github.com/highwater-log/highwater/server/mirror/standby"
	"github.com/highwater-log/highwater/server/retry"
)

const (
	parallelPartitions = 16
	retryPause         = 300 * time.Millisecond
)

// ErrChanged is wrapped by the error for a cluster that would now lose more than the accepted plan says.
var ErrChanged = core.ErrChanged

// Plan is what a failback will do.
type Plan struct {
	*core.Plan
	// Access describes each local user, ACL and quota that the mirror will replace or delete, or that differs and
	// stays.
	Access []string `json:"access_changes"`

	owned    string    // see event.MirrorCopied
	examined time.Time // when the examination ended
}

// Failback is one run of the command.
type Failback struct {
	// Progress, if it is not nil, is called on any goroutine after each partition that has been compared.
	Progress func(done, total int)

	local   mirrors.Client
	source  *kgo.Client
	configs mirrors.Configs
	def     metadata.Mirror
	exists  bool // the mirror, as after an interrupted run
}

// Open prepares the failback of local, whose client needs mirror.ClientOptions, with a mirror that has the given name
// and configs. The caller must call Close.
func Open(ctx context.Context, local mirrors.Client, name string, configs mirrors.Configs) (*Failback, error) {
	set := slices.DeleteFunc(admin.ConfigEntries(configs), func(c event.ConfigEntry) bool { return c.Null })
	f := &Failback{local: local, configs: configs, def: metadata.NewMirror(name, event.MirrorDefinition{Configs: set})}
	if err := f.findMirror(ctx); err != nil {
		return nil, err
	}
	opts, err := mirror.SourceOptions(&f.def.Source)
	if err != nil {
		return nil, err
	}
	f.source, err = admin.NewClient(ctx, mirror.ClientID, append(opts, mirror.ClientOptions()...)...)
	return f, err
}

// findMirror looks for the mirror of an earlier attempt.
func (f *Failback) findMirror(ctx context.Context) error {
	switch s, err := f.local.Definition(ctx, f.def.Name); {
	case errors.Is(err, mirrors.ErrNotFound):
	case err != nil:
		return err
	case s.State != metadata.MirrorRunning && s.State != metadata.MirrorPaused || s.Source != f.def.Source.Servers:
		return fmt.Errorf("mirror %q already exists, with the source %s and the state %s: choose another name",
			s.Name, s.Source, s.State)
	default:
		f.exists = true
		f.def.Status.SourceCluster = cmp.Or(f.def.Status.SourceCluster, s.SourceCluster)
	}
	return nil
}

// Close closes the connections to the source.
func (f *Failback) Close() { f.source.Close() }

// cluster implements core.Cluster.
type cluster func(broker event.NodeID, req event.Body) event.MirrorResult

func (c cluster) Call(broker event.NodeID, req event.Body) event.MirrorResult { return c(broker, req) }

func (f *Failback) cluster(ctx context.Context, client admin.Client) cluster {
	return func(broker event.NodeID, req event.Body) event.MirrorResult {
		ctx, cancel := context.WithTimeout(ctx, f.local.Timeout)
		defer cancel()
		var to kmsg.Requestor = client
		if broker != event.NoNode {
			to = admin.To(client, broker)
		}
		resp, err := to.Request(ctx, protocol.EncodeFailback(req))
		if err != nil {
			return event.MirrorResult{Error: admin.ErrorText(err)}
		}
		return protocol.DecodeFailback(req, resp)
	}
}

// retry repeats try after errors that a change of leaders can cause, for the timeout from the first of them.
func (f *Failback) retry(ctx context.Context, try func() error) error {
	var deadline time.Time
	return retry.Do(ctx, retry.Every(retryPause), func() (again bool, err error) {
		err = try()
		if deadline.IsZero() {
			deadline = time.Now().Add(f.local.Timeout)
		}
		if refusal, ok := errors.AsType[*core.CodeError](err); ok {
			stale := refusal.Code == event.CodeInvalidUpdateVersion || refusal.Code == event.CodeOffsetOutOfRange
			if !stale && !kerr.IsRetriable(kerr.ErrorForCode(int16(refusal.Code))) {
				return false, err
			}
		}
		return err != nil && !errors.Is(err, ErrChanged) && time.Now().Before(deadline), err
	})
}

// selector returns a function that matches the names that one flag includes and another does not exclude.
func selector(flag, include, excludeFlag, exclude string) (func(string) bool, error) {
	included, err := regexp.Compile("^(?:" + include + ")$")
	if err != nil {
		return nil, &core.CodeError{Code: event.CodeInvalidConfig, Reason: flag + ": " + err.Error()}
	}
	excluded, err := regexp.Compile("^(?:" + exclude + ")$")
	if err != nil {
		return nil, &core.CodeError{Code: event.CodeInvalidConfig, Reason: excludeFlag + ": " + err.Error()}
	}
	return func(name string) bool { return included.MatchString(name) && !excluded.MatchString(name) }, nil
}

// identifySource ties the mirror to the cluster that is examined first, unless an earlier run has tied it to one.
func (f *Failback) identifySource(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, f.local.Timeout)
	defer cancel()
	id, err := standby.ClusterID(ctx, f.source)
	if err != nil {
		return fmt.Errorf("cannot reach the source: %s", admin.ErrorText(err))
	}
	if known := f.def.Status.SourceCluster; known != "" && id != known {
		return &core.CodeError{Code: event.CodeInvalidConfig, Reason: fmt.Sprintf("the source of mirror %q is now "+
			"cluster %s, not %s: check --source, or choose another name", f.def.Name, id, known)}
	}
	f.def.Status.SourceCluster = id
	return nil
}

// examine calls core.Examine or core.Plan.Fence for the two clusters.
func (f *Failback) examine(ctx context.Context, with func(*core.Request) (*core.Plan, error)) (*core.Plan, error) {
	if err := f.identifySource(ctx); err != nil {
		return nil, err
	}
	topics, err := selector("--topics", f.def.Topics, "--exclude", f.def.Exclude)
	if err != nil {
		return nil, err
	}
	groups, err := selector("--groups", f.def.Groups, "--exclude-groups", f.def.ExcludeGroups)
	if err != nil {
		return nil, err
	}
	return with(&core.Request{
		Local: f.cluster(ctx, f.local.Kafka), Source: f.cluster(ctx, f.source), Mirror: f.def.Name,
		Selects: topics, SelectsGroup: groups, NowMs: time.Now().UnixMilli(), Each: f.each,
	})
}

func (f *Failback) each(n int, do func(int) error) error {
	group, failed := errgroup.WithContext(context.Background())
	group.SetLimit(parallelPartitions)
	var done atomic.Int64
	for i := 0; i < n && failed.Err() == nil; i++ {
		group.Go(func() error {
			err := do(i)
			if err == nil && f.Progress != nil {
				f.Progress(int(done.Add(1)), n)
			}
			return err
		})
	}
	return group.Wait()
}

// Plan examines both clusters, and changes nothing.
func (f *Failback) Plan(ctx context.Context) (*Plan, error) {
	plan := &Plan{Access: []string{}}
	err := f.retry(ctx, func() (err error) {
		if err := f.defineMirror(ctx, "", true); err != nil {
			return err
		}
		plan.Plan, err = f.examine(ctx, core.Examine)
		return err
	})
	plan.examined = time.Now()
	if err != nil || len(f.def.Copy) == 0 {
		return plan, err
	}

	ctx, cancel := context.WithTimeout(ctx, f.local.Timeout)
	defer cancel()
	ends := standby.Ends{Source: f.source, Target: f.local.Kafka, Explain: admin.ErrorText}
	claimed, replaced := standby.Claim(ctx, ends, f.def.CopyRequest())
	if len(claimed.Problems) > 0 {
		return nil, errors.New(strings.Join(claimed.Problems, "\n"))
	}
	if f.exists { // Its coordinator has its own list of the entries that it owns.
		for _, change := range replaced {
			plan.Access = append(plan.Access, fmt.Sprintf("mirror %s already exists, so it does not %s unless it has "+
				"copied that entry: delete the entry here", f.def.Name, change))
		}
		return plan, nil
	}
	plan.owned, plan.Access = claimed.Owned, append(plan.Access, replaced...)
	return plan, nil
}

// Apply makes the topics read-only, ends their transactions, creates the mirror and truncates the topics. It returns
// ErrChanged instead if it would discard anything that accepted does not list. After an error the topics may still be
// read-only, and another run continues where this one has ended.
//
// It begins no sooner than quiet after accepted was made, so that it discards nothing from a cluster that is in use.
func (f *Failback) Apply(ctx context.Context, accepted *Plan, quiet time.Duration) error {
	if err := retry.Sleep(ctx, time.Until(accepted.examined.Add(quiet))); err != nil {
		return err
	}
	defined := false
	return f.retry(ctx, func() error {
		plan, err := f.examine(ctx, accepted.Fence)
		if err != nil {
			return err
		}
		if !defined {
			if err := f.defineMirror(ctx, accepted.owned, false); err != nil {
				_ = f.findMirror(ctx) // The request may have taken effect. If this fails too, so does the next attempt.
				return err
			}
			defined = true
		}
		return plan.Apply(f.cluster(ctx, f.local.Kafka))
	})
}

// defineMirror creates the mirror, or updates that of an earlier run.
func (f *Failback) defineMirror(ctx context.Context, owned string, validateOnly bool) (err error) {
	name, configs := f.def.Name, admin.ConfigEntries(f.configs)
	create := &event.CreateMirror{
		Mirror: name, State: metadata.MirrorRunning, Configs: configs, SourceCluster: f.def.Status.SourceCluster,
		Owned: []byte(owned), ValidateOnly: validateOnly,
	}
	switch {
	case f.exists:
		err = f.local.Do(ctx, name, &event.AlterMirror{Mirror: name, Configs: configs, ValidateOnly: validateOnly})
	case validateOnly:
		err = f.local.Do(ctx, name, create)
	default:
		err = f.local.Create(ctx, create)
	}
	if refusal, ok := errors.AsType[*kerr.Error](err); ok {
		return &core.CodeError{Code: event.Code(refusal.Code), Reason: err.Error()}
	}
	return err
}
