package controller

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

// Limits on the quotas in a cluster, and on the bytes in the names of an entity.
const (
	maxQuotas    = 200_000
	maxQuotaText = 4096
)

// AlterQuotas sets and removes quotas. Each entry's changes succeed or fail together.
func (c *Controller) AlterQuotas(im *metadata.Image, req *event.AlterQuotas) ([]metadata.Record, *event.ItemsReply) {
	var records []metadata.Record
	reply := &event.ItemsReply{Items: make([]event.Failure, len(req.Entries))}
	seen, size, count := map[metadata.QuotaEntity]bool{}, 0, im.QuotaCount()
	for i, entry := range req.Entries {
		entity, reason := metadata.NewQuotaEntity(entry.Entity)
		if reason == "" && seen[entity] {
			reason = "The request names this entity twice."
		}
		reason = cmp.Or(reason, badQuotas(entity, entry.Values))
		if reason != "" {
			reply.Items[i] = invalidRequest(reason)
			continue
		}
		seen[entity] = true
		first := len(records)
		for _, v := range entry.Values {
			records = append(records, &metadata.QuotaRecord{Entity: entry.Entity, QuotaValue: v})
			if !v.Remove && im.Quota(entity, v.Key) == nil {
				count++
			}
		}
		size += encodedSize(records[first:])
		switch {
		case size > c.cfg.MaxBytes:
			reply.Fail(overLimit("Only %d of these entities fit in one request: split it.", i))
			return nil, reply
		case count > maxQuotas:
			reply.Fail(overLimit("The cluster would exceed its limit of %d quotas.", maxQuotas))
			return nil, reply
		}
	}
	if req.ValidateOnly {
		return nil, reply
	}
	return records, reply
}

// badQuotas returns the reason why the changes to an entity are invalid, or "".
func badQuotas(entity metadata.QuotaEntity, values []event.QuotaValue) string {
	if len(entity.User)+len(entity.ClientID) > maxQuotaText {
		return fmt.Sprintf("The names of an entity may have at most %d bytes.", maxQuotaText)
	}
	for i, v := range values {
		if reason := metadata.BadQuota(entity, v); reason != "" {
			return reason
		}
		if slices.ContainsFunc(values[:i], func(o event.QuotaValue) bool { return o.Key == v.Key }) {
			return "Quota " + v.Key + " is given twice."
		}
	}
	return ""
}
