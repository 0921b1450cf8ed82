package acl

import (
	"cmp"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/mutant"
)

// screenOperation applies the rules for mirrors, backups and the trash.
func (a access) screenOperation(req event.Request) Decision {
	switch req := req.(type) {
	case *event.CreateMirror:
		return whole(req, a.changeMirror(req.Mirror, len(req.Owned) > 0 || enablesCopy(req.Configs)))
	case *event.AlterMirror:
		return whole(req, a.changeMirror(req.Mirror, enablesCopy(req.Configs)))
	case *event.PromoteMirror:
		return whole(req, a.changeMirror(req.Mirror, false))
	case *event.PromoteTopic:
		return whole(req, a.changeMirror(req.Mirror, false))
	case *event.DeleteMirror:
		return whole(req, a.changeMirror(req.Mirror, false))
	case *event.FailBack: // It discards records.
		return whole(req, a.changeMirror(req.Origin.Mirror, true))
	case *event.FenceTopic, *event.RemoveFences, *event.EnforceFences:
		return whole(req.(event.Operation), cmp.Or(a.cluster(event.ACLAlter), a.cluster(event.ACLAlterConfigs)))
	case *event.ListFences:
		return whole(req, a.cluster(event.ACLDescribeConfigs))
	case *event.CreateMirrorTopic:
		return whole(req,
			cmp.Or(a.cluster(event.ACLAlterConfigs), a.create(req.Name), a.replace(req.Name, req.Replace)))
	case *event.DescribeMirrors:
		return whole(req, a.cluster(event.ACLDescribeConfigs))
	case *event.DescribeOrigins:
		return whole(req, a.describeOrigins(req))
	case *event.ReportBackup:
		return whole(req, a.reportBackup(req))
	case *event.ListDeletedTopics:
		return then(serve(req), a.filterTrash)
	case *event.ListAutoCreatedTopics:
		return then(serve(req), a.filterAutoCreated)
	case *event.UndeleteTopic:
		return whole(req, a.undelete(req))
	case *event.PurgeTopic:
		return whole(req, a.purge(req.Name))
	}
	return Decision{}
}

// reportBackup tells a backup whether its listings are complete.
func (a access) reportBackup(req *event.ReportBackup) event.Failure {
	if req.Partial && !req.Completed {
		return cmp.Or(a.cluster(event.ACLAlter), a.describesAll(event.ACLTransactionalID))
	}
	return cmp.Or(a.cluster(event.ACLAlter), a.describesAll(event.ACLTopic), a.describesAll(event.ACLTransactionalID))
}

// changeMirror requires AlterConfigs on the cluster. It also requires Alter for a privileged change, and for a mirror
// that copies users, ACLs, quotas or schemas, because a client that sets its source can grant any permission.
func (a access) changeMirror(name string, privileged bool) event.Failure {
	m, _ := a.image.Mirror(name)
	needsAlter := privileged || m.Copies()
	if mutant.Enabled(mutant.MirrorNeedsNoAlter) {
		needsAlter = false
	}
	if needsAlter && !a.mayOnCluster(event.ACLAlter) {
		return a.cluster(event.ACLAlter)
	}
	return a.cluster(event.ACLAlterConfigs)
}

func enablesCopy(configs []event.ConfigEntry) bool {
	return slices.ContainsFunc(configs, func(c event.ConfigEntry) bool {
		return !c.Null && (c.Key == metadata.MirrorCopy || c.Key == metadata.MirrorRegistry)
	})
}

func (a access) describeOrigins(req *event.DescribeOrigins) event.Failure {
	for _, id := range req.Topics {
		if f := a.topicOrID(event.ACLDescribeConfigs, "", id); f.Code != event.CodeNone {
			return f
		}
	}
	return event.Failure{}
}
