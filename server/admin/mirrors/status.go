// Package mirrors administers mirrors over the Kafka protocol. The progress of a mirror is in the committed offsets of
// its group (docs/internals/design/recovery.md#mirrors).
package mirrors

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/mirror"
	"github.com/highwater-log/highwater/server/admin"
	"github.com/highwater-log/highwater/server/retry"
)

// ErrNotFound is wrapped by the error for a mirror that does not exist.
var ErrNotFound = errors.New("does not exist")

// mirrorError makes a broker's error for a missing mirror wrap ErrNotFound.
func mirrorError(name string, err error) error {
	if errors.Is(err, kerr.ResourceNotFound) {
		return fmt.Errorf("mirror %q %w", name, ErrNotFound)
	}
	return err
}

// Unreported is the state of a partition whose leader has not written a checkpoint recently.
const Unreported = "unreported"

// Status describes a mirror. It has no secrets.
type Status struct {
	Name          string `json:"name"`
	State         string `json:"state"`
	Source        string `json:"source"`
	Protocol      string `json:"security_protocol"`
	Topics        string `json:"topics"`
	Exclude       string `json:"exclude"`
	Groups        string `json:"groups"`
	ExcludeGroups string `json:"exclude_groups"`
	SkipDeleted   string `json:"skip_deleted"`
	SkipCompacted string `json:"skip_compacted"`
	Rate          int64  `json:"max_bytes_per_second"` // 0 for no limit
	// Copy lists what is copied of users, acls and quotas, except for the principals that match Local.
	Copy     []string `json:"copy"`
	Local    string   `json:"local_principals"`
	Registry string   `json:"schema_registry"`
	// Copied summarizes the last copy of those and of the registry's schemas. It is "" until there has been one.
	Copied string `json:"copied"`
	// Checked is set once the mirror has examined the source with its current definition.
	Checked  bool     `json:"checked"`
	Problems []string `json:"problems"` // what cannot be mirrored
	Notes    []string `json:"notes"`    // what is deliberately not mirrored
	Waiting  string   `json:"waiting,omitempty"`
	// Lag is the total in records and the largest in seconds. It is unknown if that of any partition is, or if the
	// mirror has found no partition because it cannot examine its source.
	Lag
	// Unhealthy counts the partitions that are failing, stopped or unreported.
	Unhealthy  int         `json:"unhealthy_partitions"`
	Partitions []Partition `json:"partitions"`
	// SourceCluster is the ID of the only cluster that the mirror copies from, once it has reached that.
	SourceCluster string `json:"source_cluster,omitempty"`
	// AbortsUnknown counts the partitions for which a forced promotion could not determine Partition.Aborted.
	AbortsUnknown int `json:"partitions_with_unknown_aborts,omitempty"`

	revision int64
}

// Lag is how far a copy is behind its source, as far as the mirror knows. Unknown values are nil.
type Lag struct {
	Records *int64   `json:"lag_records"` // in offsets
	Seconds *float64 `json:"lag_seconds"`
}

// Partition describes a mirrored partition, as its leader last reported it.
type Partition struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	State     string `json:"state"`
	Reason    string `json:"reason,omitempty"`
	// End is the offset after the last copied record, and SourceEnd the source's last known high watermark.
	End       *int64 `json:"end_offset"`
	SourceEnd *int64 `json:"source_end_offset"`
	Lag
	// SyncedAt estimates the time up to which the source's records have been copied.
	SyncedAt *time.Time `json:"synced_at"`
	// Skipped is the last range of offsets that the source deleted before they were copied, if the copy continued.
	Skipped *Offsets `json:"skipped,omitempty"`
	// Cause says why the copy has stopped, if it has.
	Cause event.StopCause `json:"cause,omitempty"`
	// Failure says why the copy is failing, if it is. Remedy tells the operator what to do about either.
	Failure event.FailureCause `json:"failure,omitempty"`
	Remedy  string             `json:"remedy,omitempty"`
	// Aborted has the first offset of each transaction that a forced promotion aborts. Only its result has them.
	Aborted []int64 `json:"aborted_transactions,omitempty"`
	// Final is set if the mirror has been paused or promoted, and has copied nothing after End.
	Final bool `json:"final"`

	topicID event.UUID
}

// Offsets is a range of offsets, including both ends.
type Offsets struct {
	First int64 `json:"first_offset"`
	Last  int64 `json:"last_offset"`
}

// Healthy reports whether everything that the mirror selects is being copied, or has been.
func (s *Status) Healthy() bool { return len(s.Problems) == 0 && s.Unhealthy == 0 }

// List describes all mirrors, in name order.
func List(ctx context.Context, cl admin.Client) ([]*Status, error) {
	reply, err := admin.Call[*event.DescribeMirrorsReply](ctx, cl, &event.DescribeMirrors{})
	if err != nil {
		return nil, fmt.Errorf("list mirrors: %w", err)
	}
	list := make([]*Status, len(reply.Mirrors))
	for i := range list {
		list[i] = newStatus(&reply.Mirrors[i])
		if err := list[i].readProgress(ctx, cl); err != nil {
			return nil, err
		}
	}
	return list, nil
}

// Describe returns the status of a mirror.
func Describe(ctx context.Context, cl admin.Client, name string) (*Status, error) {
	s, err := readDefinition(ctx, cl, name)
	if err != nil {
		return nil, err
	}
	if err := s.readProgress(ctx, cl); err != nil {
		return nil, err
	}
	return s, nil
}

func (s *Status) readProgress(ctx context.Context, cl admin.Client) (err error) {
	var offsets kadm.OffsetResponses
	if len(s.Partitions) > 0 {
		offsets, err = readCheckpoints(ctx, cl, s.Name)
	}
	if err != nil {
		return fmt.Errorf("read the progress of mirror %q: %w", s.Name, err)
	}
	s.addProgress(offsets, time.Now().UnixMilli())
	return s.markHidden(ctx, cl)
}

// readCheckpoints returns the offsets of a mirror's group. It tries until ctx ends, because the group's coordinator
// moves when a broker fails, which is when operators look.
func readCheckpoints(ctx context.Context, cl admin.Client, name string) (kadm.OffsetResponses, error) {
	var offsets kadm.OffsetResponses
	err := retry.Do(ctx, retry.Every(pollInterval), func() (again bool, err error) {
		offsets, err = admin.Kadm(cl).FetchOffsets(ctx, metadata.MirrorGroupPrefix+name)
		if err == nil || errors.Is(err, kerr.GroupIDNotFound) {
			return false, nil
		}
		refusal, refused := errors.AsType[*kerr.Error](err)
		return !refused || refusal.Retriable, err
	})
	return offsets, err
}

// markHidden finds the partitions that only seem to be starting, because the caller may not see their checkpoints.
func (s *Status) markHidden(ctx context.Context, cl admin.Client) error {
	req, hidden := kmsg.NewPtrMetadataRequest(), map[string]bool{}
	for _, p := range s.Partitions {
		if p.Partition == 0 && p.End == nil {
			req.Topics = append(req.Topics, kmsg.MetadataRequestTopic{Topic: &p.Topic})
		}
	}
	if len(req.Topics) == 0 {
		return nil
	}
	resp, err := req.RequestWith(ctx, cl)
	if err != nil {
		return fmt.Errorf("describe the topics of mirror %q: %w", s.Name, err)
	}
	for _, t := range resp.Topics {
		if t.Topic != nil && t.ErrorCode == kerr.TopicAuthorizationFailed.Code {
			hidden[*t.Topic] = true
		}
	}
	for i := range s.Partitions {
		if p := &s.Partitions[i]; hidden[p.Topic] {
			p.State, p.Reason = Unreported, "to see its status, your user needs Describe on the topic in this cluster"
			s.Unhealthy++
		}
	}
	return nil
}

// readDefinition returns a status without progress.
func readDefinition(ctx context.Context, broker kmsg.Requestor, name string) (*Status, error) {
	reply, err := admin.Call[*event.DescribeMirrorsReply](ctx, broker, &event.DescribeMirrors{Mirror: name})
	if err != nil {
		return nil, mirrorError(name, fmt.Errorf("describe mirror %q: %w", name, err))
	}
	if len(reply.Mirrors) != 1 || reply.Mirrors[0].Name != name { // An empty name selects all mirrors.
		return nil, mirrorError(name, kerr.ResourceNotFound)
	}
	return newStatus(&reply.Mirrors[0]), nil
}

func newStatus(d *event.DescribedMirror) *Status {
	m := metadata.NewMirror(d.Name, d.Definition)
	s := &Status{
		Name: m.Name, State: m.State, Source: m.Source.Servers, Protocol: m.Source.Protocol, Rate: m.Rate,
		Topics: m.Topics, Exclude: m.Exclude, Groups: m.Groups, ExcludeGroups: m.ExcludeGroups,
		SkipDeleted: m.SkipDeleted, SkipCompacted: m.SkipCompacted, Copy: m.Copy, Local: m.Local,
		Registry: m.Source.Registry, SourceCluster: d.Status.SourceCluster,
		Problems: append([]string{}, d.Status.Problems...), Notes: append([]string{}, d.Status.Notes...),
		Checked: d.Status.Revision == m.Revision, Partitions: []Partition{}, revision: m.Revision,
	}
	if m.Copies() {
		s.Copied = d.Status.Copied
		s.Checked = s.Checked && s.Copied != ""
	}
	if s.Checked && s.State == metadata.MirrorPromoting {
		s.Waiting = d.Status.Waiting
	}
	for _, t := range d.Topics {
		for number := range t.Partitions {
			s.Partitions = append(s.Partitions, Partition{Topic: t.Name, Partition: number, topicID: t.ID})
		}
	}
	return s
}

func (s *Status) addProgress(offsets kadm.OffsetResponses, nowMs int64) {
	records, seconds := new(int64), new(float64)
	for i := range s.Partitions {
		p := &s.Partitions[i]
		o, _ := offsets.Lookup(p.Topic, p.Partition)
		if c, ok := mirror.ParseCheckpoint(p.topicID, o.At, o.Metadata); ok {
			s.addCheckpoint(p, &c, nowMs)
		} else {
			p.State = mirror.Starting
		}
		if slices.Contains([]string{mirror.Failing, mirror.Stopped, Unreported}, p.State) {
			s.Unhealthy++
		}
		if records != nil && p.Records != nil {
			*records += *p.Records
		} else {
			records = nil
		}
		if seconds != nil && p.Seconds != nil {
			*seconds = max(*seconds, *p.Seconds)
		} else {
			seconds = nil
		}
	}
	if sawSource := s.Checked && len(s.Problems) == 0; sawSource || len(s.Partitions) > 0 {
		s.Lag = Lag{records, seconds}
	}
}

func (s *Status) addCheckpoint(p *Partition, c *mirror.Checkpoint, nowMs int64) {
	p.State, p.Reason, p.End, p.Cause = c.State, c.Reason, new(c.End), c.Cause
	if c.Skipped.To > 0 {
		p.Skipped = &Offsets{c.Skipped.From, c.Skipped.To - 1}
	}
	switch {
	case s.State == metadata.MirrorPromoted: // the checkpoint is the last one
		p.State, nowMs = metadata.MirrorPromoted, c.WrittenMs
		p.Final = c.Drained || c.Settled && c.Paused
	case c.IsStale(nowMs) && c.State != mirror.Stopped:
		p.State, p.Reason = Unreported, "its leader in this cluster has not reported since "+
			time.UnixMilli(c.WrittenMs).UTC().Format(time.RFC3339)
	default:
		p.Final = c.Settled && c.Paused && c.Revision == s.revision
		p.Failure = c.Failure
		p.Remedy = c.Remedy()
	}
	if c.SourceEnd >= 0 {
		p.SourceEnd, p.Records = new(c.SourceEnd), new(c.LagRecords())
	}
	if ms := c.LagMs(nowMs); ms >= 0 {
		p.Seconds = new(float64(ms) / 1000)
	}
	if c.SyncedMs > 0 {
		p.SyncedAt = new(time.UnixMilli(c.SyncedMs).UTC())
	}
}
