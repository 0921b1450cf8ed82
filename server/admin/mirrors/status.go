// Package mirrors administers mirrors over the Kafka protocol. A mirror is a config resource, and its progress is in
// the committed offsets of its group (ADR 0060).
package mirrors

import (
	"cmp"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/mirror"
	"github.com/highwater-log/highwater/server/admin"
)

// ErrNotFound is wrapped by the error for a mirror that does not exist.
var ErrNotFound = errors.New("does not exist")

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
	// Overtaken is set if the copy has stopped at deleted offsets, which the mirror could be allowed to skip.
	Overtaken bool `json:"-"`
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
func List(ctx context.Context, cl *kgo.Client) ([]*Status, error) {
	req := kmsg.NewPtrListConfigResourcesRequest()
	req.ResourceTypes = []int8{event.ResourceMirror}
	resp, err := req.RequestWith(ctx, cl)
	if err == nil {
		err = kerr.ErrorForCode(resp.ErrorCode)
	}
	if err != nil {
		return nil, fmt.Errorf("list mirrors: %w", err)
	}
	list := []*Status{}
	for _, r := range resp.ConfigResources {
		if s, err := Describe(ctx, cl, r.Name); err == nil {
			list = append(list, s)
		} else if !errors.Is(err, ErrNotFound) {
			return nil, err
		}
	}
	return list, nil
}

// Describe returns the status of a mirror.
func Describe(ctx context.Context, cl *kgo.Client, name string) (*Status, error) {
	s, err := readDefinition(ctx, cl, name)
	if err != nil {
		return nil, err
	}
	var offsets kadm.OffsetResponses
	if len(s.Partitions) > 0 {
		offsets, err = readCheckpoints(ctx, cl, name)
	}
	if err != nil {
		return nil, fmt.Errorf("read the progress of mirror %q: %w", name, err)
	}
	s.addProgress(offsets, time.Now().UnixMilli())
	return s, s.markHidden(ctx, cl)
}

// readCheckpoints returns the offsets of a mirror's group. It tries until ctx ends, because the group's coordinator
// moves when a broker fails, which is when operators look.
func readCheckpoints(ctx context.Context, cl *kgo.Client, name string) (kadm.OffsetResponses, error) {
	var offsets kadm.OffsetResponses
	err := admin.Retry(ctx, admin.Every(pollInterval), func() (again bool, err error) {
		offsets, err = kadm.NewClient(cl).FetchOffsets(ctx, metadata.MirrorGroupPrefix+name)
		if err == nil || errors.Is(err, kerr.GroupIDNotFound) {
			return false, nil
		}
		refusal, refused := errors.AsType[*kerr.Error](err)
		return !refused || refusal.Retriable, err
	})
	return offsets, err
}

// markHidden finds the partitions that only seem to be starting, because the caller may not see their checkpoints.
func (s *Status) markHidden(ctx context.Context, cl *kgo.Client) error {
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
	req := kmsg.NewPtrDescribeConfigsRequest()
	req.Resources = []kmsg.DescribeConfigsRequestResource{{ResourceType: resourceType, ResourceName: name}}
	resp, err := req.RequestWith(ctx, broker)
	switch {
	case err != nil:
		return nil, err
	case len(resp.Resources) != 1:
		return nil, fmt.Errorf("describe mirror %q: the response has %d results", name, len(resp.Resources))
	case resp.Resources[0].ErrorCode == kerr.InvalidRequest.Code:
		return nil, fmt.Errorf("mirror %q %w", name, ErrNotFound)
	case resp.Resources[0].ErrorCode != 0:
		return nil, fmt.Errorf("describe mirror %q: %w", name,
			admin.ResponseError(resp.Resources[0].ErrorCode, resp.Resources[0].ErrorMessage))
	}
	s, values := &Status{Name: name, Partitions: []Partition{}}, map[string]string{metadata.MirrorGroups: ".*"}
	for _, c := range resp.Resources[0].Configs {
		if c.Value == nil {
			continue
		}
		if topic, ok := strings.CutPrefix(c.Name, metadata.MirrorTopicPrefix); ok {
			s.addTopic(topic, *c.Value)
		} else {
			values[c.Name] = *c.Value
		}
	}
	number := func(key string) int64 { n, _ := strconv.ParseInt(values[key], 10, 64); return n } // 0 if it is not set
	s.State, s.Source = values[metadata.MirrorState], values[metadata.MirrorServers]
	s.Protocol, s.Rate = cmp.Or(values[metadata.MirrorProtocol], "PLAINTEXT"), number(metadata.MirrorRate)
	s.Topics, s.Exclude = values[metadata.MirrorTopics], values[metadata.MirrorExclude]
	s.Groups, s.revision = values[metadata.MirrorGroups], number(metadata.MirrorRevision)
	s.ExcludeGroups, s.SkipDeleted = values[metadata.MirrorExcludeGroups], values[metadata.MirrorSkipDeleted]
	s.SkipCompacted = values[metadata.MirrorSkipCompacted]
	s.Checked = number(metadata.MirrorChecked) == s.revision
	s.SourceCluster = values[metadata.MirrorCluster]
	s.Copy = strings.FieldsFunc(values[metadata.MirrorCopy], func(r rune) bool { return r == ',' })
	s.Local, s.Registry = values[metadata.MirrorLocal], values[metadata.MirrorRegistry]
	if len(s.Copy) > 0 || s.Registry != "" {
		s.Copied = values[metadata.MirrorCopied]
		s.Checked = s.Checked && s.Copied != ""
	}
	lines := func(key string) []string {
		return strings.FieldsFunc(values[key], func(r rune) bool { return r == '\n' })
	}
	s.Problems, s.Notes = lines(metadata.MirrorProblems), lines(metadata.MirrorNotes)
	if s.Checked && s.State == metadata.MirrorPromoting {
		s.Waiting = values[metadata.MirrorWaiting]
	}
	return s, nil
}

func (s *Status) addTopic(name, value string) {
	p := Partition{Topic: name}
	text, count, _ := strings.Cut(value, " ")
	id, _ := hex.DecodeString(text) // a malformed ID matches no checkpoint
	copy(p.topicID[:], id)
	n, _ := strconv.ParseInt(count, 10, 32)
	for p.Partition = range int32(n) {
		s.Partitions = append(s.Partitions, p)
	}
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
	p.State, p.Reason, p.End, p.Overtaken = c.State, c.Reason, new(c.End), c.Overtaken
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
