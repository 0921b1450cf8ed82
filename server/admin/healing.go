package admin

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/server/diagnostics/finding"
)

// Healing describes what the active controller does to heal and balance the cluster.
type Healing struct {
	// Paused is why the controller takes no new action, or nil.
	Paused    *HealingNote  `json:"paused"`
	Moves     int           `json:"moves"`      // reassignments in progress that the controller has started
	MoveBytes int64         `json:"move_bytes"` // the size of the replicas that they add
	Waits     []HealingNote `json:"waiting"`    // what is not healed yet, and why
	Actions   []HealingNote `json:"actions"`    // the latest ones of this controller, oldest first
}

// HealingNote is an action of the controller, or a reason for taking none.
type HealingNote struct {
	Kind       string    `json:"kind"`       // stable; docs/operating/self-healing.md lists them
	Broker     int32     `json:"broker"`     // that it concerns, or -1
	Partitions int       `json:"partitions"` // how many it concerns
	Detail     string    `json:"detail"`     // a complete description
	Time       time.Time `json:"time"`       // of the action, or since when it waits, by the controller's clock
}

// newHealing converts a status, which may be nil.
func newHealing(s *event.HealingStatus) *Healing {
	if s == nil {
		return nil
	}
	convert := func(notes ...event.HealingNote) []HealingNote {
		list := []HealingNote{}
		for _, n := range notes {
			list = append(list,
				HealingNote{n.Kind, int32(n.Broker), int(n.Count), n.Detail, time.UnixMilli(n.AtMs).UTC()})
		}
		return list
	}
	h := &Healing{
		Moves: int(s.Moves), MoveBytes: s.MoveBytes, Waits: convert(s.Waits...), Actions: convert(s.Actions...),
	}
	if s.Paused.Kind != "" {
		h.Paused = &convert(s.Paused)[0]
	}
	return h
}

// checkDegraded reports the brokers that the active controller has found to be degraded.
func (c *Cluster) checkDegraded() {
	if c.Healing == nil {
		return
	}
	var brokers []int32
	var details []string
	for _, w := range c.Healing.Waits {
		if event.IsDegraded(w.Kind) && !slices.Contains(brokers, w.Broker) {
			brokers = append(brokers, w.Broker)
			details = append(details, w.Detail)
		}
	}
	c.add(finding.BrokerDegraded, len(brokers), summarize(details))
}

// SetMaintenance pauses self-healing and balancing until the given time. The zero time ends the pause.
func SetMaintenance(ctx context.Context, cl *kgo.Client, until time.Time) error {
	c := kmsg.IncrementalAlterConfigsRequestResourceConfig{
		Name: metadata.HealingPausedUntil, Op: kmsg.IncrementalAlterConfigOpDelete,
	}
	if !until.IsZero() {
		c.Op, c.Value = kmsg.IncrementalAlterConfigOpSet, new(strconv.FormatInt(until.UnixMilli(), 10))
	}
	req := kmsg.NewPtrIncrementalAlterConfigsRequest()
	req.Resources = []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeBroker, Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{c},
	}}
	resp, err := req.RequestWith(ctx, cl)
	if err == nil && len(resp.Resources) == 1 {
		err = ResponseError(resp.Resources[0].ErrorCode, resp.Resources[0].ErrorMessage)
	}
	if err != nil {
		return fmt.Errorf("change %s: %w", metadata.HealingPausedUntil, err)
	}
	return nil
}

// Maintenance returns until when self-healing is paused, which may be in the past, or the zero time.
func Maintenance(ctx context.Context, cl *kgo.Client) (until time.Time, err error) {
	configs, err := DynamicConfigs(ctx, cl)
	if err != nil {
		return until, fmt.Errorf("read %s: %w", metadata.HealingPausedUntil, err)
	}
	if ms, err := strconv.ParseInt(configs[metadata.HealingPausedUntil], 10, 64); err == nil {
		until = time.UnixMilli(ms).UTC()
	}
	return until, nil
}
