package controller

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

// Decide dispatches a request with event.RouteController from broker from. It returns the records to append and the
// response to send once they are committed. The response is nil if req is not decided from the image alone.
func (c *Controller) Decide(
	im *metadata.Image, from event.NodeID, req event.Body,
) ([]metadata.Record, event.ControllerReply) {
	records, reply := c.dispatch(im, from, req)
	if r, ok := req.(event.Rejectable); ok {
		if rej := checkRecordLevels(im, records); rej != nil {
			return nil, r.ErrorReply(event.Failure{Code: rej.code, Reason: rej.reason}).(event.ControllerReply)
		}
	}
	return records, reply
}

func (c *Controller) dispatch(
	im *metadata.Image, from event.NodeID, req event.Body,
) ([]metadata.Record, event.ControllerReply) {
	switch req := req.(type) {
	case *event.CreateTopics:
		return c.CreateTopics(im, req)
	case *event.DeleteTopics:
		return c.DeleteTopics(im, req)
	case *event.CreatePartitions:
		return c.CreatePartitions(im, req)
	case *event.AlterConfigs:
		return c.AlterConfigs(im, req)
	case *event.AlterCredentials:
		return c.AlterCredentials(im, req)
	case *event.CreateACLs:
		return c.CreateACLs(im, req)
	case *event.DeleteACLs:
		return c.DeleteACLs(im, req)
	case *event.AlterQuotas:
		return c.AlterQuotas(im, req)
	case *event.CommitTier:
		return c.CommitTier(im, req)
	case *event.AlterPartition:
		return c.AlterPartition(im, req)
	case *event.AlterPartitionReassignments:
		return c.AlterPartitionReassignments(im, req)
	case *event.AlterReplicaLogDirs:
		return c.MoveReplicas(im, from, req)
	case *event.ElectLeaders:
		return c.ElectLeaders(im, req)
	case *event.UpdateFeatures:
		return c.UpdateFeatures(im, req)
	case *event.UnregisterBroker:
		return c.UnregisterBroker(im, req)
	case *event.AutoCreate:
		return c.AutoCreate(im, req.Names)
	case *event.PIDRequest:
		records, block := c.ProducerIDs(im, from)
		return records, &block
	}
	return c.dispatchOperation(im, req)
}

// dispatchOperation decides the requests that Kafka lacks. A handler's records count only if it returns no rejection.
func (c *Controller) dispatchOperation(im *metadata.Image, req event.Body) ([]metadata.Record, event.ControllerReply) {
	var records []metadata.Record
	var rej *rejection
	validateOnly := false
	switch req := req.(type) {
	case *event.CreateMirror:
		records, rej = createMirror(im, req)
		validateOnly = req.ValidateOnly
	case *event.AlterMirror:
		records, rej = alterMirror(im, req)
		validateOnly = req.ValidateOnly
	case *event.PromoteMirror:
		records, rej = promoteMirror(im, req)
		validateOnly = req.ValidateOnly
	case *event.PromoteTopic:
		records, rej = promoteTopic(im, req)
		validateOnly = req.ValidateOnly
	case *event.DeleteMirror:
		records, rej = deleteMirror(im, req)
		validateOnly = req.ValidateOnly
	case *event.FenceTopic:
		records, rej = fenceTopic(im, req.Fence)
	case *event.RemoveFences:
		records = removeFences(im, req.Mirror)
		validateOnly = req.ValidateOnly
	case *event.FailBack:
		records, rej = failBack(im, req)
		validateOnly = req.ValidateOnly
	case *event.UndeleteTopic:
		records, rej = c.replaceTopic(im, req.NewName, req.Replace,
			func(im *metadata.Image) ([]metadata.Record, *rejection) { return c.undeleteTopic(im, req) })
		validateOnly = req.ValidateOnly
	case *event.PurgeTopic:
		records, rej = c.purgeTopic(im, req)
		validateOnly = req.ValidateOnly
	case *event.CreateMirrorTopic:
		records, rej = c.replaceTopic(im, req.Name, req.Replace,
			func(im *metadata.Image) ([]metadata.Record, *rejection) { return c.createMirrorTopic(im, req) })
	case *event.ReportMirror:
		records, rej = reportMirror(im, req)
	case *event.ReportBackup:
		records, rej = reportBackup(im, req)
	case *event.EvictTopics:
		records = evictTopics(im, req)
	default:
		return nil, nil
	}

	if size := encodedSize(records); rej == nil && size > c.cfg.MaxBytes {
		rej = reject(event.CodePolicyViolation, "The change needs %d bytes, but a metadata batch holds only %d.",
			size, c.cfg.MaxBytes)
	}
	switch {
	case rej != nil:
		return nil, &event.AdminReply{Code: rej.code, Reason: rej.reason}
	case validateOnly:
		return nil, &event.AdminReply{}
	}
	return records, &event.AdminReply{}
}
