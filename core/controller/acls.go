package controller

import (
	"encoding/binary"
	"fmt"

	"github.com/highwater-log/highwater/core/acl"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

const (
	maxACLs         = 200_000      // in a cluster
	maxACLText      = 4096         // bytes in the name, principal and host of an ACL
	maxACLsExamined = 10 * maxACLs // by the filters of one request
)

func invalidRequest(reason string) event.Failure {
	return event.Failure{Code: event.CodeInvalidRequest, Reason: reason}
}

func overLimit(format string, args ...any) event.Failure {
	return event.Failure{Code: event.CodePolicyViolation, Reason: fmt.Sprintf(format, args...)}
}

// CreateACLs adds the valid ACLs that do not exist yet. If they exceed a limit it adds none, since a part of them
// could allow more than the whole.
func (c *Controller) CreateACLs(im *metadata.Image, req *event.CreateACLs) ([]metadata.Record, *event.ItemsReply) {
	var records []metadata.Record
	reply, added, size := &event.ItemsReply{Items: make([]event.Failure, len(req.ACLs))}, map[event.ACL]bool{}, 0
	for i, a := range req.ACLs {
		if reason := metadata.BadACL(a); reason != "" {
			reply.Items[i] = invalidRequest(reason)
			continue
		}
		if added[a] || im.HasACL(a) {
			continue
		}
		// The record's offset makes its ID unique.
		r := &metadata.ACLRecord{ID: event.UUID{1}, ACL: a}
		binary.BigEndian.PutUint64(r.ID[8:], uint64(im.Offset())+1+uint64(len(records)))
		records, added[a] = append(records, r), true
		size += encodedSize(records[len(records)-1:])
		switch {
		case len(a.Name)+len(a.Principal)+len(a.Host) > maxACLText:
			reply.Fail(overLimit("The name, principal and host of an ACL may have at most %d bytes.", maxACLText))
		case size > c.cfg.MaxBytes:
			reply.Fail(overLimit("Only %d of these ACLs fit in one request: split it.", i))
		case im.ACLCount()+len(records) > maxACLs:
			reply.Fail(overLimit("The cluster would exceed its limit of %d ACLs.", maxACLs))
		default:
			continue
		}
		return nil, reply
	}
	return records, reply
}

// DeleteACLs removes the ACLs that match the filters. If that exceeds a limit, it removes none.
func (c *Controller) DeleteACLs(im *metadata.Image, req *event.DeleteACLs) ([]metadata.Record, *event.DeleteACLsReply) {
	var records []metadata.Record
	reply, removed := &event.DeleteACLsReply{Filters: make([]event.MatchedACLs, len(req.Filters))},
		map[event.UUID]bool{}
	limit, matched, work := min(10_000, c.cfg.MaxBytes/encodedSize([]metadata.Record{&metadata.RemoveACLRecord{}})), 0,
		0
	for i, f := range req.Filters {
		found, examined, failure := acl.Find(im, f)
		matched, work = matched+len(found), work+examined
		if matched > limit || work > maxACLsExamined {
			reply.Fail(overLimit("A request may delete %d ACLs and examine %d: use fewer or narrower filters.",
				limit, maxACLsExamined))
			return nil, reply
		}
		reply.Filters[i].Failure = failure
		for _, r := range found {
			reply.Filters[i].ACLs = append(reply.Filters[i].ACLs, r.ACL)
			if !removed[r.ID] {
				records, removed[r.ID] = append(records, &metadata.RemoveACLRecord{ID: r.ID}), true
			}
		}
	}
	return records, reply
}
