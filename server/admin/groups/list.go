package groups

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/server/admin"
)

// Listing identifies a group and its state.
type Listing struct {
	Group        string `json:"group"`
	Type         string `json:"type"`          // "classic", "consumer" for KIP-848, "streams" or "share"
	ProtocolType string `json:"protocol_type"` // such as "consumer" or "connect"; empty if no member ever joined
	State        string `json:"state"`
	Coordinator  int32  `json:"coordinator"`
}

// Pattern selects groups by name. The zero value selects all.
type Pattern struct{ re *regexp.Regexp }

// ParsePattern compiles an RE2 expression that must match a whole name. Its error wraps admin.ErrInvalidArgument.
func ParsePattern(expression string) (Pattern, error) {
	re, err := regexp.Compile(expression)
	if err != nil {
		return Pattern{}, fmt.Errorf("%w: %w", admin.ErrInvalidArgument, err)
	}
	re.Longest()
	return Pattern{re}, nil
}

func (p Pattern) matches(name string) bool {
	return p.re == nil || slices.Equal(p.re.FindStringIndex(name), []int{0, len(name)})
}

// List returns the groups that match, sorted by name, without those of mirrors. If a broker fails, it returns the
// others' groups and an error.
func List(ctx context.Context, cl *kgo.Client, pattern Pattern) ([]Listing, error) {
	list := []Listing{}
	var errs []error
	shards := cl.RequestSharded(ctx, kmsg.NewPtrListGroupsRequest())
	hasLeft := func(s kgo.ResponseShard) bool { return admin.HasLeft(s.Meta) }
	if slices.ContainsFunc(shards, hasLeft) && ctx.Err() == nil {
		shards = cl.RequestSharded(ctx, kmsg.NewPtrListGroupsRequest())
	}
	for _, shard := range shards {
		err := shard.Err
		if resp, ok := shard.Resp.(*kmsg.ListGroupsResponse); ok && err == nil {
			err = kerr.ErrorForCode(resp.ErrorCode)
			for _, g := range resp.Groups {
				if pattern.matches(g.Group) && !belongsToMirror(g.Group) {
					list = append(list, Listing{g.Group, g.GroupType, g.ProtocolType, g.GroupState, shard.Meta.NodeID})
				}
			}
		}
		if err != nil {
			errs = append(errs, fmt.Errorf("list the groups of broker %d: %w", shard.Meta.NodeID, err))
		}
	}
	slices.SortFunc(list, func(a, b Listing) int { return strings.Compare(a.Group, b.Group) })
	// Two brokers can list a group while its coordinator moves.
	return slices.CompactFunc(list, func(a, b Listing) bool { return a.Group == b.Group }), errors.Join(errs...)
}

// belongsToMirror reports whether a group holds the checkpoints of a mirror, instead of a consumer's position.
func belongsToMirror(group string) bool { return strings.HasPrefix(group, metadata.MirrorGroupPrefix) }

// Names returns the names of the listed groups.
func Names(list []Listing) (names []string) {
	for _, l := range list {
		names = append(names, l.Group)
	}
	return names
}

// Failure is the part of a result that reports an error. Its zero value means success.
type Failure struct {
	Err     error  `json:"-"`
	Message string `json:"error,omitempty"`
}

// fail records err, unless it is nil or there is an earlier error.
func (f *Failure) fail(err error) {
	if f.Err == nil && err != nil {
		f.Err, f.Message = err, admin.ErrorText(err)
	}
}

var (
	// ErrNotFound means that a group does not exist.
	ErrNotFound = errors.New("the group does not exist")
	// ErrActive is wrapped by the error for a change to a group that has members.
	ErrActive = errors.New("the group has members")

	errMirror = fmt.Errorf("%w: the group holds the progress of a mirror, and 'highwater mirror delete' removes it",
		admin.ErrInvalidArgument)
	errNoResponse = errors.New("the broker's response omits it")
)

// groupsPerRequest keeps requests and responses for many groups within the brokers' limits.
const groupsPerRequest = 100
