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
	RetentionMs int64 // of committed offsets

	policy *acl.Policy // nil if ACLs are not enforced

	initialDelay               event.Time
	minSessionMs, maxSessionMs int32
	maxClassicSize, maxGroups  int
	maxMetadata                int
	retentionCheck             event.Time

	// KIP-848 groups.
	consumer           incrementalKind
	assignors          []string
	upgrade, downgrade bool // group.consumer.migration.policy allows it

	// Streams groups.
	streams                                incrementalKind
	streamsDelay, standbys, offsetInterval setting
	rackTags, recoveryLag                  string

	// Share groups.
	shareSessionMs, shareHeartbeatMs int32
	maxShareSize                     int
}

// defaultPrefix turns the name of a group config into that of the broker config with its default.
const defaultPrefix = "group."

// setting is a numeric group config, with the broker's default.
type setting struct {
	name     string
	fallback int32
}

func newSetting(s *metadata.Settings, name string) setting {
	return setting{name, s.Int32(defaultPrefix + name)}
}

// dynamicSetting is a numeric group config whose default is a dynamic broker config.
type dynamicSetting struct {
	name, defaultName string
	static            *metadata.Settings
}

func newDynamicSetting(s *metadata.Settings, name string) dynamicSetting {
	return dynamicSetting{name, defaultPrefix + name, s}
}

// NewConfig reads the group settings and checks that they are consistent.
func NewConfig(s *metadata.Settings) (*Config, error) {
	for _, pair := range [][2]string{
		{metadata.GroupMinSessionTimeout, metadata.GroupMaxSessionTimeout},
		{defaultPrefix + metadata.GroupHeartbeatInterval, defaultPrefix + metadata.GroupSessionTimeout},
		{defaultPrefix + metadata.StreamsHeartbeatInterval, defaultPrefix + metadata.StreamsSessionTimeout},
	} {
		if low, high := s.Int32(pair[0]), s.Int32(pair[1]); low > high {
			return nil, fmt.Errorf("%s (%d) must not exceed %s (%d)", pair[0], low, pair[1], high)
		}
	}
	assignors := s.String(metadata.ConsumerAssignors)
	policy := s.String(metadata.ConsumerMigrationPolicy)
	if assignors == "" {
		return nil, errors.New(metadata.ConsumerAssignors + " is empty: list uniform, range or both")
	}
	return &Config{
		policy:         acl.NewPolicy(s),
		initialDelay:   millis(s.Int32(metadata.GroupInitialDelay)),
		minSessionMs:   s.Int32(metadata.GroupMinSessionTimeout),
		maxSessionMs:   s.Int32(metadata.GroupMaxSessionTimeout),
		maxClassicSize: int(s.Int32(metadata.GroupMaxSize)),
		maxGroups:      int(s.Int32(metadata.MaxGroupsConfig)),
		maxMetadata:    min(int(s.Int32(metadata.OffsetMetadataMaxBytes)), math.MaxInt16),
		RetentionMs:    s.Int64(metadata.OffsetsRetention) * 60_000,
		retentionCheck: millis(s.Int32(metadata.OffsetsRetentionCheck)),

		consumer:  consumerKind(s),
		assignors: strings.Split(assignors, ","),
		upgrade:   policy == "bidirectional" || policy == "upgrade",
		downgrade: policy == "bidirectional" || policy == "downgrade",

		streams:        streamsKind(s),
		streamsDelay:   newSetting(s, metadata.StreamsInitialDelay),
		standbys:       newSetting(s, metadata.StreamsStandbys),
		offsetInterval: newSetting(s, metadata.StreamsOffsetInterval),
		rackTags:       s.String(defaultPrefix + metadata.StreamsRackTags),
		recoveryLag:    s.String(defaultPrefix + metadata.StreamsRecoveryLag),

		shareSessionMs:   s.Int32(defaultPrefix + metadata.ShareSessionTimeout),
		shareHeartbeatMs: s.Int32(defaultPrefix + metadata.ShareHeartbeatInterval),
		maxShareSize:     int(s.Int32(metadata.ShareMaxSize)),
	}, nil
}

func consumerKind(s *metadata.Settings) incrementalKind {
	return incrementalKind{
		name: consumerProtocolType, keyGroupEpoch: keyGroupEpoch, keyMember: keyMember,
		keyAssignmentEpoch: keyAssignmentEpoch, keyTarget: keyTarget, keyAssignment: keyAssignment,
		session:            newSetting(s, metadata.GroupSessionTimeout),
		heartbeat:          newSetting(s, metadata.GroupHeartbeatInterval),
		assignmentInterval: newDynamicSetting(s, metadata.GroupAssignmentInterval),
		sizeConfig:         metadata.ConsumerMaxSize,
		maxSize:            int(s.Int32(metadata.ConsumerMaxSize)),
	}
}

func streamsKind(s *metadata.Settings) incrementalKind {
	return incrementalKind{
		name: streamsProtocolType, keyGroupEpoch: keyStreamsEpoch, keyMember: keyStreamsMember,
		keyAssignmentEpoch: keyStreamsAssignmentEpoch, keyTarget: keyStreamsTarget, keyAssignment: keyStreamsAssignment,
		session:            newSetting(s, metadata.StreamsSessionTimeout),
		heartbeat:          newSetting(s, metadata.StreamsHeartbeatInterval),
		assignmentInterval: newDynamicSetting(s, metadata.StreamsAssignmentInterval),
		sizeConfig:         metadata.StreamsMaxSize,
		maxSize:            int(s.Int32(metadata.StreamsMaxSize)),
	}
}

func millis(ms int32) event.Time { return event.Time(ms) * event.Millisecond }

// allowsMetadata reports whether an offset's metadata is short enough. Despite the name of its config, Kafka counts
// characters. The bytes must still fit in the strings of old OffsetFetch versions.
func (c *Config) allowsMetadata(text string) bool {
	if len(text) <= c.maxMetadata {
		return true
	}
	return len(text) <= math.MaxInt16 && len([]rune(text)) <= c.maxMetadata
}
