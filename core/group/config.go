package group

import (
	"errors"
	"fmt"
	"math"
	"strings"

	"github.com/highwater-log/highwater/core/acl"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

// Config holds the broker's group settings. metadata.CoordinatorConfigs describes them.
type Config struct {
	policy *acl.Policy // nil if ACLs are not enforced

	initialDelay               event.Time
	minSessionMs, maxSessionMs int32
	maxClassicSize, maxGroups  int
	maxMetadata                int
	retentionMs                int64
	retentionCheck             event.Time

	// KIP-848 groups.
	consumerSessionMs, consumerHeartbeatMs, assignmentIntervalMs int32
	maxConsumerSize                                              int
	assignors                                                    []string
	upgrade, downgrade                                           bool

	shareSessionMs, shareHeartbeatMs int32
	maxShareSize                     int
}

// NewConfig reads the group settings and checks that they are consistent.
func NewConfig(s *metadata.Settings) (*Config, error) {
	for _, pair := range [][2]string{
		{"group.min.session.timeout.ms", "group.max.session.timeout.ms"},
		{"group.consumer.heartbeat.interval.ms", "group.consumer.session.timeout.ms"},
	} {
		if low, high := s.Int32(pair[0]), s.Int32(pair[1]); low > high {
			return nil, fmt.Errorf("%s (%d) must not exceed %s (%d)", pair[0], low, pair[1], high)
		}
	}
	assignors, policy := s.String("group.consumer.assignors"), s.String("group.consumer.migration.policy")
	if assignors == "" {
		return nil, errors.New("group.consumer.assignors is empty: list uniform, range or both")
	}
	return &Config{
		policy:         acl.NewPolicy(s),
		initialDelay:   millis(s.Int32("group.initial.rebalance.delay.ms")),
		minSessionMs:   s.Int32("group.min.session.timeout.ms"),
		maxSessionMs:   s.Int32("group.max.session.timeout.ms"),
		maxClassicSize: int(s.Int32("group.max.size")),
		maxGroups:      int(s.Int32(metadata.MaxGroupsConfig)),
		maxMetadata:    min(int(s.Int32("offset.metadata.max.bytes")), math.MaxInt16),
		retentionMs:    s.Int64("offsets.retention.minutes") * 60_000,
		retentionCheck: millis(s.Int32("offsets.retention.check.interval.ms")),

		consumerSessionMs:    s.Int32("group.consumer.session.timeout.ms"),
		consumerHeartbeatMs:  s.Int32("group.consumer.heartbeat.interval.ms"),
		assignmentIntervalMs: s.Int32("group.consumer.assignment.interval.ms"),
		maxConsumerSize:      int(s.Int32("group.consumer.max.size")),
		assignors:            strings.Split(assignors, ","),
		upgrade:              policy == "bidirectional" || policy == "upgrade",
		downgrade:            policy == "bidirectional" || policy == "downgrade",

		shareSessionMs:   s.Int32("group.share.session.timeout.ms"),
		shareHeartbeatMs: s.Int32("group.share.heartbeat.interval.ms"),
		maxShareSize:     int(s.Int32("group.share.max.size")),
	}, nil
}

func millis(ms int32) event.Time { return event.Time(ms) * event.Millisecond }

// allowsMetadata reports whether an offset's metadata is short enough. Despite the name of its config, Kafka counts
// characters. The bytes must still fit in the strings of old OffsetFetch versions.
func (c *Config) allowsMetadata(s string) bool {
	return len(s) <= c.maxMetadata || len(s) <= math.MaxInt16 && len([]rune(s)) <= c.maxMetadata
}
