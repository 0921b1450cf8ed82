package acl

import (
	"fmt"
	"math"
	"strings"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

// maxAuditedItems limits the items listed for a request that does not change the metadata.
const maxAuditedItems = 1000

func typeName(v any) string {
	_, name, _ := strings.Cut(fmt.Sprintf("%T", v), ".")
	return name
}

// auditDenials makes one entry for all the denials of a request.
func (g *Guard) auditDenials(client *event.Identity, req event.Body, out *event.Buf) {
	g.reasons = ReasonBudget{}
	if g.denials == 0 {
		return
	}
	if batch, ok := req.(*event.GroupBatch); ok {
		req = batch.Items[0]
	}
	if g.denials > 1 {
		g.firstDenial += fmt.Sprintf(" and %d more", g.denials-1)
	}
	out.Audit(event.Audit{Client: client, Denied: true, Request: typeName(req), Detail: g.firstDenial})
	g.denials = 0
}

// AuditRequest records an authorized request if it is administrative but produces no metadata records.
func (g *Guard) AuditRequest(client *event.Identity, req event.Body, out *event.Buf) {
	if g == nil || client == nil {
		return
	}
	var detail string
	switch r := req.(type) {
	case *event.AddVoter:
		detail = fmt.Sprint("broker ", r.Voter.Node)
	case *event.RemoveVoter:
		detail = fmt.Sprint("broker ", r.Voter.Node)
	case *event.OffsetDelete:
		detail = fmt.Sprintf("group %.255s: ", r.GroupID) + list(r.Topics, func(t event.TopicPartitions) string {
			return fmt.Sprint(t.Name, t.Partitions)
		})
	case *event.ShareOffsets: // descriptions arrive in a GroupBatch
		topics := list(r.Topics, func(t event.ShareTopicOffsets) string { return t.Name })
		detail = fmt.Sprintf("%s in group %.255s: %s", r.Action, r.GroupID, topics)
	case *event.DeleteRecords:
		detail = list(r.Partitions, func(p event.DeleteRecordsPartition) string {
			return fmt.Sprintf("%s-%d before %d", p.Name, p.Partition, p.Offset)
		})
	case *event.WriteTxnMarkers:
		detail = list(r.Markers, func(m event.PartitionMarker) string { return fmt.Sprintf("%+v", m) })
	case *event.GroupBatch:
		if len(r.Items) > 0 {
			if first, ok := r.Items[0].(*event.DeleteGroup); ok {
				req, detail = first, list(r.Items, event.KeyedRequest.CoordinatorKey)
			}
		}
	}
	if detail != "" {
		out.Audit(event.Audit{Client: client, Request: typeName(req), Detail: detail})
	}
}

func list[T any](items []T, describe func(T) string) string {
	var parts []string
	for i, item := range items {
		if i == maxAuditedItems {
			parts = append(parts, fmt.Sprintf("and %d more", len(items)-i))
			break
		}
		parts = append(parts, fmt.Sprintf("%.400s", describe(item)))
	}
	return strings.Join(parts, "; ")
}

// AuditChange records the metadata records that req adds to im. The entry precedes the commit, so that no change lacks
// one even if the controller fails.
func (g *Guard) AuditChange(
	im *metadata.Image, client *event.Identity, req event.Body, records []metadata.Record, out *event.Buf,
) {
	if g == nil || len(records) == 0 {
		return
	}
	var parts []string
	for _, r := range records {
		if text := describeRecord(im, r); text != "" {
			parts = append(parts, text)
		}
	}
	out.Audit(event.Audit{Client: client, Request: typeName(req), Detail: strings.Join(parts, "; ")})
}

func describeRecord(im *metadata.Image, r metadata.Record) string {
	switch r := r.(type) {
	case *metadata.ACLRecord:
		return fmt.Sprintf("%+v", r.ACL)
	case *metadata.RemoveACLRecord:
		return fmt.Sprintf("%+v", im.ACL(r.ID).ACL)
	case *metadata.CredentialRecord:
		return fmt.Sprintf("set credential %d of %s", r.Mechanism, r.User)
	case *metadata.RemoveCredentialRecord:
		return fmt.Sprintf("remove credential %d of %s", r.Mechanism, r.User)
	case *metadata.QuotaRecord:
		if r.Remove {
			return fmt.Sprintf("%+v: remove %s", r.Entity, r.Key)
		}
		return fmt.Sprintf("%+v: %s=%v", r.Entity, r.Key, math.Float64frombits(r.Bits)) //pure:ok only printed
	case *metadata.TopicRecord:
		return "topic " + r.Name
	case *metadata.AutoCreatedRecord: // Another record of the batch names the topic.
		return ""
	case *metadata.RemoveTopicRecord:
		return "topic " + im.StoredTopic(r.Topic).Name
	case *metadata.TopicNameRecord:
		if r.DeletedMs != 0 {
			return "topic " + r.Name
		}
		return "undelete topic " + im.StoredTopic(r.Topic).Name + " as " + r.Name
	case *metadata.PartitionRecord:
		return describePartition(im, r.Topic, r.Partition)
	case *metadata.PartitionChangeRecord:
		if r.Truncation != (event.Truncation{}) {
			return fmt.Sprintf("truncate %s to %d", describePartition(im, r.Topic, r.Partition), r.Truncation.Offset)
		}
		return describePartition(im, r.Topic, r.Partition)
	case *metadata.MirrorRecord:
		return describeMirror(r)
	case *metadata.FenceRecord:
		if r.Mirror == "" {
			return "remove the fence of topic " + im.StoredTopic(r.Topic).Name
		}
		return "fence topic " + im.StoredTopic(r.Topic).Name + " for mirror " + r.Mirror
	case *metadata.OriginRecord:
		if t := im.StoredTopic(r.Topic); t != nil {
			return "topic " + t.Name + " of mirror " + r.Origin.Mirror
		}
		return "mirror " + r.Origin.Mirror
	case *metadata.ConfigRecord, *metadata.BackupRecord, *metadata.FeatureLevelRecord, *metadata.UnregisterBrokerRecord:
		return strings.TrimPrefix(fmt.Sprintf("%+v", r), "&")
	}
	return typeName(r)
}

// describeMirror returns "" for a change of the status alone.
func describeMirror(r *metadata.MirrorRecord) string {
	if r.Remove {
		return "mirror " + r.Name
	}
	if r.Definition == nil {
		return ""
	}
	configs := list(r.Definition.Configs, func(c event.ConfigEntry) string {
		if metadata.IsMirrorSecret(c.Key) {
			return c.Key + "=[hidden]"
		}
		return c.Key + "=" + c.Value
	})
	return fmt.Sprintf("mirror %s is %s: %s", r.Name, r.Definition.State, configs)
}

// describePartition returns "" for the partitions of a new topic.
func describePartition(im *metadata.Image, topic event.UUID, partition int32) string {
	if t := im.Topic(topic); t != nil {
		return fmt.Sprintf("%s-%d", t.Name, partition)
	}
	return ""
}
