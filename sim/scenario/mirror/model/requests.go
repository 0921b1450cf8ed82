package model

import (
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/cluster"
	"github.com/highwater-log/highwater/sim/workload"
)

// requestChecker checks the responses of one broker that depend on its mirrors. It looks at the first item of each
// request. The router decides with any image that it has between the request and the response.
type requestChecker struct {
	*checker
	images  map[uint8][]*metadata.Image // that each worker's router has adopted
	arrived map[event.RequestID]arrival
}

// arrival is a request without a response.
type arrival struct {
	worker    uint8
	image     int // the index of the worker's image then
	principal string
	// cluster has the image of each running broker then, and drafted the length of checker.drafts.
	cluster []*metadata.Image
	drafted int
}

func newRequestChecker(c *checker) requestChecker {
	return requestChecker{checker: c, images: map[uint8][]*metadata.Image{}, arrived: map[event.RequestID]arrival{}}
}

// stepped observes a step of a router.
func (c *requestChecker) stepped(ev *event.Event) {
	worker := ev.To.Index
	switch body := ev.Body.(type) {
	case *event.ImageUpdate:
		c.images[worker] = append(c.images[worker], body.Image.(*metadata.Image))
	case event.Operation, *event.DescribeConfigs, *event.CreatePartitions, *event.OffsetCommit, *event.JoinGroup,
		*event.ConsumerHeartbeat, *event.Produce, *event.DeleteRecords:
		if ev.Kind == event.KindRequest && ev.Client.Principal != event.BrokerPrincipal && len(c.images[worker]) > 0 {
			a := arrival{worker: worker, image: len(c.images[worker]) - 1, principal: ev.Client.Principal}
			for node := range c.brokers {
				if im := c.cl.Image(node); im != nil {
					a.cluster = append(a.cluster, im)
				}
			}
			a.drafted = len(c.drafts)
			c.arrived[ev.RequestID] = a
		}
	}
}

func (c *requestChecker) onReply(id event.RequestID, req, reply event.Body) {
	a, found := c.arrived[id]
	if !found {
		return
	}
	delete(c.arrived, id)
	if changed, _ := mirrorOf(req); changed != "" && a.principal == workload.Tenant {
		c.cl.Count(property.MirrorPermissions)
	}
	var name property.Name
	var want string
	for _, im := range c.images[a.worker][a.image:] {
		name, want = mismatch(im, a.principal, req, reply)
		if name == "" {
			return
		}
	}
	if changed, _ := mirrorOf(req); changed != "" && a.principal == workload.Tenant &&
		cluster.FirstError(reply) == event.CodeClusterAuthorizationFailed && c.controllerMayDeny(&a, req) {
		return
	}
	c.failf(name, "%v by %s gets %v, expected %s", req, a.principal, reply, want)
}

// controllerMayDeny reports whether the controller, which authorizes a request again, has had an image that denies it.
func (c *requestChecker) controllerMayDeny(a *arrival, req event.Body) bool {
	images := a.cluster
	for i, draft := range c.drafts {
		follows := func(im *metadata.Image) bool { return draft.Offset() > im.Offset() }
		if i >= a.drafted || slices.ContainsFunc(a.cluster, follows) {
			images = append(images, draft)
		}
	}
	return slices.ContainsFunc(images, func(im *metadata.Image) bool { return !tenantMay(im, req) })
}

// mismatch returns the property that a response violates under one image, and what was expected. The property is ""
// if the response is right.
func mismatch(im *metadata.Image, principal string, body, reply event.Body) (property.Name, string) {
	code := cluster.FirstError(reply)
	denied := principal == workload.Tenant && !tenantMay(im, body)
	if denied != (code == event.CodeClusterAuthorizationFailed) {
		return property.MirrorPermissions, fmt.Sprint("a denial: ", denied)
	}
	if denied {
		return "", ""
	}

	var readOnly string
	switch req := body.(type) {
	case *event.DescribeConfigs:
		if req.Resources[0].Type == event.ResourceTopic {
			return checkOriginConfig(im, req.Resources[0].Name, &reply.(*event.DescribeConfigsReply).Resources[0])
		}
	case *event.DescribeOrigins:
		return checkOrigin(im, req.Topics[0], reply.(*event.DescribeOriginsReply))
	case *event.DescribeMirrors:
		want, got := describeMirrors(im, req.Mirror), reply.(*event.DescribeMirrorsReply).Mirrors
		if !reflect.DeepEqual(got, want) || (code == event.CodeNone) != (req.Mirror == "" || want != nil) {
			return property.MirrorAdministration, fmt.Sprint(want)
		}
	case *event.CreateMirrorTopic:
		if code != event.CodeResourceNotFound {
			return property.MirrorReadOnly, "a refusal, because no restore is in progress"
		}
	case event.KeyedRequest:
		name, reserved := strings.CutPrefix(req.CoordinatorKey(), metadata.MirrorGroupPrefix)
		_, exists := im.Mirror(name)
		reserved = reserved && exists
		if reserved != (code == event.CodeGroupAuthorizationFailed) {
			return property.MirrorReadOnly, fmt.Sprint("a refusal because the group belongs to a mirror: ", reserved)
		}
	case *event.CreatePartitions:
		readOnly = req.Topics[0].Name
	case *event.DeleteRecords:
		readOnly = req.Partitions[0].Name
	case *event.Produce:
		if t := im.Topic(req.Partitions[0].ID); t != nil {
			readOnly = t.Name
		}
	}
	if code != event.CodePolicyViolation && isMirrored(im, readOnly) && !isMisdirected(code) {
		return property.MirrorReadOnly, event.CodePolicyViolation.String()
	}
	return "", ""
}

// isMisdirected reports whether code tells the client to send its request elsewhere.
func isMisdirected(code event.Code) bool {
	return code == event.CodeNotLeaderOrFollower || code == event.CodeUnknownTopicOrPartition
}

// tenantMay reports whether the tenant may send a request about a mirror. All ACLs of a run allow it an operation on
// the cluster.
func tenantMay(im *metadata.Image, body event.Body) bool {
	may := map[event.ACLOperation]bool{}
	for a := range im.ACLs() {
		may[a.Operation] = true
	}
	name, _ := mirrorOf(body)
	if name == "" {
		return may[event.ACLDescribeConfigs] || may[event.ACLAlterConfigs]
	}
	// The source of a mirror that copies users or ACLs can grant any permission, and a failback discards records.
	def := definitionOf(im, name)
	privileged := def.copiesAccess()
	var changes []event.ConfigEntry
	switch req := body.(type) {
	case *event.FailBack:
		privileged = true
	case *event.CreateMirror:
		changes = req.Configs
	case *event.AlterMirror:
		changes = req.Configs
	}
	for _, c := range changes {
		privileged = privileged || !c.Null && (c.Key == metadata.MirrorCopy || c.Key == metadata.MirrorRegistry)
	}
	return may[event.ACLAlterConfigs] && (!privileged || may[event.ACLAlter])
}

// checkOriginConfig is mismatch for all configs of a topic.
func checkOriginConfig(im *metadata.Image, topic string, reply *event.ConfigResourceReply) (property.Name, string) {
	got, want := "", ""
	for _, c := range reply.Configs {
		if c.Key == metadata.OriginConfig {
			got = c.Value
		}
	}
	if isMirrored(im, topic) {
		want = originOf(im, topic).Mirror
	}
	if (im.TopicNamed(topic) != nil) != (reply.Code == event.CodeNone) || got != want {
		return property.MirrorAdministration, metadata.OriginConfig + "=" + want
	}
	return "", ""
}

// checkOrigin is mismatch for the origin of one topic.
func checkOrigin(im *metadata.Image, id event.UUID, reply *event.DescribeOriginsReply) (property.Name, string) {
	var want event.DescribeOriginsReply
	switch t := im.Topic(id); {
	case t == nil:
		want.Code, want.Reason = event.CodeUnknownTopicID, reply.Reason
	case isMirrored(im, t.Name):
		want.Mirrored = []event.TopicOrigin{{Topic: id, Origin: originOf(im, t.Name)}}
	case originOf(im, t.Name).Mirror != "":
		want.Promoted = []event.TopicOrigin{{Topic: id, Origin: originOf(im, t.Name)}}
	}
	if !reflect.DeepEqual(*reply, want) {
		return property.MirrorAdministration, fmt.Sprint(want)
	}
	return "", ""
}

// describeMirrors returns what clients may see of the named mirror, or of all.
func describeMirrors(im *metadata.Image, name string) (list []event.DescribedMirror) {
	for m := range im.Mirrors() {
		def := definitionOf(im, m.Name)
		shown := event.DescribedMirror{Name: m.Name, Definition: m.MirrorDefinition, Status: m.Status}
		shown.Definition.Configs = nil
		for _, entry := range m.Configs {
			if isSecret(entry.Key) {
				entry.Value, entry.Null = "", true
			}
			shown.Definition.Configs = append(shown.Definition.Configs, entry)
		}
		for _, t := range def.topics(im) {
			shown.Topics = append(shown.Topics, event.MirrorTopic{Name: t.Name, ID: t.ID, Partitions: t.Count()})
		}
		if name == "" || name == m.Name {
			list = append(list, shown)
		}
	}
	return list
}
