package controller

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/mutant"
)

// UnregisterBroker permanently removes a broker. It must be fenced, or it would keep serving without a registration,
// and it must not hold the only complete replica of any partition.
func (c *Controller) UnregisterBroker(
	im *metadata.Image, req *event.UnregisterBroker,
) ([]metadata.Record, *event.AdminReply) {
	b := im.Broker(req.Broker)
	var rej *rejection
	switch {
	case b == nil:
		rej = reject(event.CodeBrokerIDNotRegistered, "No broker %d is registered.", req.Broker)
	case !b.Fenced:
		rej = reject(event.CodeInvalidRequest, "Broker %d is still running: stop it first.", req.Broker)
	default:
		rej = checkNotSoleReplica(im, req.Broker)
	}
	if rej != nil {
		return nil, &event.AdminReply{Code: rej.code, Reason: rej.reason}
	}
	// other replicas have all its data
	records := removeFromISRAndELR(im, req.Broker, func(event.TP) bool { return true })
	records = append(records, &metadata.UnregisterBrokerRecord{Broker: req.Broker, Epoch: b.Epoch})
	revokes := c.cfg.NodeCertificates
	if mutant.Enabled(mutant.UnregisterKeepsAccess) {
		revokes = false
	}
	if revokes {
		records = append(records, metadata.RemovalRecord(req.Broker))
	}
	if encodedSize(records) > c.cfg.MaxBytes {
		return nil, &event.AdminReply{
			Code:   event.CodePolicyViolation,
			Reason: "The broker has too many partitions for one change: reassign or delete some first.",
		}
	}
	return records, &event.AdminReply{}
}

// clearsFormerBroker reports whether r only deletes configs of a node ID that has some left. Deleting the cordon admits
// that ID again.
func clearsFormerBroker(im *metadata.Image, r *event.ConfigAlteration) bool {
	sets := func(op event.ConfigOp) bool { return op.Op != event.ConfigDelete }
	return len(im.Configs(r.Type, r.Name)) > 0 && !slices.ContainsFunc(r.Ops, sets)
}

// checkNotSoleReplica rejects the request if n hosts a partition that has no other ISR or ELR member.
func checkNotSoleReplica(im *metadata.Image, n event.NodeID) *rejection {
	alone, name, number := 0, "", int32(0)
	another := func(m event.NodeID) bool { return m != n }
	for t := range im.StoredTopics() {
		for p := range t.Partitions() {
			if !slices.Contains(p.Replicas, n) || slices.ContainsFunc(p.ISR, another) ||
				slices.ContainsFunc(p.ELR, another) {
				continue
			}
			alone++
			if alone == 1 {
				name, number = t.Name, p.Number
			}
		}
	}
	if mutant.Enabled(mutant.UnregisterLastCopy) {
		alone = 0
	}
	if alone == 0 {
		return nil
	}
	return reject(event.CodeInvalidRequest,
		"Broker %d is the only eligible replica of %d partition(s), including %s-%d: restart it, or delete and "+
			"purge those topics first.",
		n, alone, name, number)
}
