package model

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/linearizability/property"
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
	case *event.AlterConfigs, *event.DescribeConfigs, *event.ListConfigResources, *event.CreateTopics,
		*event.CreatePartitions, *event.OffsetCommit, *event.JoinGroup, *event.ConsumerHeartbeat, *event.Produce,
		*event.DeleteRecords:
		if ev.Kind == event.KindRequest && ev.Client.Principal != event.BrokerPrincipal && len(c.images[worker]) > 0 {
			a := arrival{worker: worker, image: len(c.images[worker]) - 1, principal: ev.Client.Principal}
			for node := range c.brokers {
				if im := c.w.Image(node); im != nil {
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
	var name property.Name
	var want string
	for _, im := range c.images[a.worker][a.image:] {
		name, want = mismatch(im, a.principal, req, reply)
		if name == "" {
			return
		}
	}
	if _, forwarded := req.(*event.AlterConfigs); forwarded && a.principal == workload.Tenant &&
		firstCode(reply) == event.CodeClusterAuthorizationFailed && c.controllerMayDeny(&a, req) {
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
	code := firstCode(reply)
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
		return checkDescription(im, &req.Resources[0], &reply.(*event.DescribeConfigsReply).Resources[0])
	case *event.ListConfigResources:
		var names []string
		for _, r := range reply.(*event.ListConfigResourcesReply).Resources {
			if r.Type == event.ResourceMirror {
				names = append(names, r.Name)
			}
		}
		if want := im.Configured(event.ResourceMirror); code != event.CodeNone ||
			slices.Contains(req.Types, event.ResourceMirror) && !slices.Equal(names, want) ||
			len(req.Types) == 0 && len(names) > 0 {
			return property.MirrorAdministration, fmt.Sprint("the mirrors ", want, ", and only on request")
		}
	case *event.CreateTopics:
		if slices.ContainsFunc(req.Topics[0].Configs, func(c event.ConfigEntry) bool {
			return c.Key == metadata.OriginConfig
		}) && code != event.CodeInvalidConfig {
			return property.MirrorReadOnly, "a refusal, because only a mirror can set an origin"
		}
	case event.KeyedRequest:
		name, reserved := strings.CutPrefix(req.CoordinatorKey(), metadata.MirrorGroupPrefix)
		reserved = reserved && len(im.Configs(event.ResourceMirror, name)) > 0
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
	req, alters := body.(*event.AlterConfigs)
	if !alters {
		return may[event.ACLDescribeConfigs] || may[event.ACLAlterConfigs]
	}
	// The source of a mirror that copies users or ACLs can grant any permission, and a failback discards records.
	def := definitionOf(im, req.Resources[0].Name)
	privileged := def.copiesAccess()
	for _, op := range req.Resources[0].Ops {
		privileged = privileged || op.Op != event.ConfigDelete && (op.Key == metadata.MirrorCopy ||
			op.Key == metadata.MirrorRegistry || strings.HasPrefix(op.Key, metadata.MirrorTopicPrefix))
	}
	return may[event.ACLAlterConfigs] && (!privileged || may[event.ACLAlter])
}

// checkDescription is mismatch for the configs of a mirror, and for the origin of a topic.
func checkDescription(im *metadata.Image, r *event.ConfigResource, reply *event.ConfigResourceReply) (
	property.Name, string,
) {
	got, want := configs{}, configs{}
	for _, c := range reply.Configs {
		if r.Type == event.ResourceMirror || c.Key == metadata.OriginConfig || c.Key == metadata.PromotedOriginConfig {
			got[c.Key] = c.Value
		}
	}
	exists := im.TopicNamed(r.Name) != nil
	switch origin := originOf(im, r.Name); {
	case r.Type == event.ResourceMirror:
		want = describeMirror(im, r.Name)
		exists = len(want) > 0
	case isActive(im, origin):
		want[metadata.OriginConfig] = origin.String()
	case origin.Mirror != "" && slices.Contains(r.Keys, metadata.PromotedOriginConfig):
		want[metadata.PromotedOriginConfig] = origin.String()
	}
	if !r.All && r.Keys != nil {
		maps.DeleteFunc(want, func(key, _ string) bool { return !slices.Contains(r.Keys, key) })
	}
	if exists != (reply.Code == event.CodeNone) || !maps.Equal(got, want) {
		return property.MirrorAdministration, want.String()
	}
	return "", ""
}

// describeMirror returns what clients may see of a mirror.
func describeMirror(im *metadata.Image, name string) configs {
	def, shown := definitionOf(im, name), configs{}
	for _, entry := range im.Configs(event.ResourceMirror, name) {
		if isSecret(entry.Key) {
			shown[entry.Key] = ""
		} else if !strings.HasPrefix(entry.Key, metadata.MirrorStatusPrefix+"owned.") {
			shown[entry.Key] = entry.Value
		}
	}
	for _, t := range def.topics(im) {
		shown[metadata.MirrorTopicPrefix+t.Name] = fmt.Sprintf("%s %d", t.ID, t.Count())
	}
	return shown
}

// errorCode keeps the first error among the codes of a response.
type errorCode event.Code

// Count implements event.CodeCounter.
func (e *errorCode) Count(code event.Code) {
	if *e == 0 {
		*e = errorCode(code)
	}
}

func firstCode(reply event.Body) event.Code {
	var first errorCode
	reply.(event.Response).CountCodes(&first)
	return event.Code(first)
}
