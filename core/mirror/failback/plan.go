package failback

import (
	"cmp"
	"errors"
	"fmt"
	"strings"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/mirror"
)

// Cluster executes client requests.
type Cluster interface {
	// Call sends req to a broker. event.NoNode means the coordinator of the request's group, or else any broker. The
	// Records of a FetchReply are one piece per batch, as it is stored.
	Call(broker event.NodeID, req event.Body) event.MirrorResult
}

// Request describes a failback.
type Request struct {
	Local, Source Cluster
	Mirror        string                  // the name of the new mirror
	Selects       func(topic string) bool // matches the mirror's topics
	SelectsGroup  func(group string) bool // matches the mirror's groups
	NowMs         int64                   // Unix milliseconds
	// Each calls do for 0 to n-1, possibly concurrently, and returns the first error.
	Each func(n int, do func(i int) error) error
}

// Plan is what a failback will do.
type Plan struct {
	Topics  []*Topic  `json:"topics"`
	Refused []Refusal `json:"refused"`
	Rewinds []Rewind  `json:"group_offsets"`
	// Transactions has the transactional IDs whose unfinished transactions have records or offsets in Topics.
	Transactions []string `json:"open_transactions"`
	// Unmatched has the selected topics that the source lacks. They keep their records, and stay writable.
	Unmatched []string `json:"unmatched_topics"`

	mirror string
	fenced bool // no client could change the topics while they were examined
	// recommits are the unchanged offsets that the source lacks. The group may yet start below them there, and the
	// mirror can lower only an offset that was committed under the fence.
	recommits []Rewind
}

// Topic is a local topic that becomes a copy.
type Topic struct {
	Name       string      `json:"name"`
	Partitions []Partition `json:"partitions"`

	local, source *event.MetadataTopicReply
	origin        event.Origin
	fence         event.Fence
}

// Refusal is a local topic that the mirror selects, but that cannot fail back.
type Refusal struct {
	Topic  string `json:"topic"`
	Reason string `json:"reason"` // with the remedy
}

// ErrChanged is wrapped by the error for a cluster that would now lose more than the accepted plan says.
var ErrChanged = errors.New("the topics have changed since the plan was shown")

// CodeError is a broker's error code.
type CodeError struct {
	Code   event.Code
	Reason string // may be empty
}

func (e *CodeError) Error() string { return cmp.Or(e.Reason, e.Code.String()) }

func errorOf(code event.Code, reason string) error {
	if code == event.CodeNone {
		return nil
	}
	return &CodeError{code, reason}
}

func call[R event.Body](c Cluster, broker event.NodeID, req event.Body) (reply R, _ error) {
	result := c.Call(broker, req)
	if result.Error != "" {
		return reply, errors.New(result.Error)
	}
	return result.Reply.(R), nil
}

// examination is one comparison of the clusters.
type examination struct {
	request       *Request
	local, source *event.MetadataReply
	plan          Plan
	topics        map[string]*Topic // those of plan, by name
}

// Examine compares the topics that both clusters have and the mirror selects.
func Examine(request *Request) (*Plan, error) {
	x, err := beginExamination(request)
	if err != nil {
		return nil, err
	}
	if err := x.compare(); err != nil {
		return nil, err
	}
	open, err := x.findTransactions(true)
	if err != nil {
		return nil, err
	}
	x.plan.Transactions = append([]string{}, open.Transactions...)
	return &x.plan, nil
}

// beginExamination reads the metadata of both clusters, and selects the topics.
func beginExamination(request *Request) (_ *examination, err error) {
	x := &examination{request: request}
	x.plan = Plan{
		Topics: []*Topic{}, Refused: []Refusal{}, Rewinds: []Rewind{}, Unmatched: []string{}, mirror: request.Mirror,
	}
	x.local, err = call[*event.MetadataReply](request.Local, event.NoNode, &event.Metadata{All: true})
	if err != nil {
		return nil, fmt.Errorf("cannot list this cluster's topics: %w", err)
	}
	x.source, err = call[*event.MetadataReply](request.Source, event.NoNode, &event.Metadata{All: true})
	if err != nil {
		return nil, fmt.Errorf("cannot reach the source: %w", err)
	}
	return x, x.selectTopics()
}

// compare finds what the selected topics and their groups lose.
func (x *examination) compare() error {
	if err := x.comparePartitions(); err != nil {
		return err
	}
	if err := x.validateTopics(); err != nil {
		return err
	}
	return x.findRewinds()
}

func (x *examination) selectTopics() error {
	atSource := map[string]*event.MetadataTopicReply{}
	for i := range x.source.Topics {
		atSource[x.source.Topics[i].Name] = &x.source.Topics[i]
	}
	for i := range x.local.Topics {
		local := &x.local.Topics[i]
		internal := metadata.InternalTopic(local.Name) && local.Name != metadata.SchemasTopic
		canary := strings.HasPrefix(local.Name, mirror.CanaryTopicPrefix)
		if internal || canary || !x.request.Selects(local.Name) {
			continue
		}
		if atSource[local.Name] == nil {
			x.addUnmatched(local)
			continue
		}
		if err := x.addTopic(&Topic{Name: local.Name, local: local, source: atSource[local.Name]}); err != nil {
			return fmt.Errorf("topic %s: %w", local.Name, err)
		}
	}
	return nil
}

// history is what a cluster knows about the origin of a topic. At least one of the two is zero.
type history struct{ mirrored, promoted event.Origin }

func readHistory(c Cluster, topic *event.MetadataTopicReply) (history, error) {
	reply, err := call[*event.DescribeOriginsReply](c, event.NoNode, &event.DescribeOrigins{
		Topics: []event.UUID{topic.ID},
	})
	if err != nil {
		return history{}, err
	}
	h := history{event.FindOrigin(reply.Mirrored, topic.ID), event.FindOrigin(reply.Promoted, topic.ID)}
	return h, cmp.Or(errorOf(topic.Code, ""), errorOf(reply.Code, reply.Reason))
}

// isCopyOf reports whether o names a topic of a cluster as its source.
func isCopyOf(o event.Origin, cluster *event.MetadataReply, topic *event.MetadataTopicReply) bool {
	return o.Topic == topic.ID && o.SourceCluster() == cluster.ClusterID
}

// addTopic adds t to the plan, or refuses it (FB-1). It skips a topic that the mirror already copies.
func (x *examination) addTopic(t *Topic) error {
	local, err := readHistory(x.request.Local, t.local)
	if err != nil {
		return fmt.Errorf("cannot read its origin: %w", err)
	}
	source, err := readHistory(x.request.Source, t.source)
	if err != nil {
		return fmt.Errorf("cannot read its origin at the source: %w", err)
	}

	switch {
	case isCopyOf(local.mirrored, x.source, t.source) && local.mirrored.Mirror == x.request.Mirror:
	case local.mirrored.Mirror != "":
		x.refuse(t, "mirror %s still writes it: promote that mirror, or exclude the topic", local.mirrored.Mirror)
	case source.mirrored.Mirror != "":
		x.refuse(t, "mirror %s still writes it at the source: promote that first", source.mirrored.Mirror)
	case !isCopyOf(source.promoted, x.local, t.local):
		return x.examineUnrelated(t)
	case isCopyOf(local.promoted, x.source, t.source) && local.promoted.CreatedMs > source.promoted.CreatedMs:
		x.refuse(t, "it was promoted here more recently than at the source: fail back in the other direction")
	case len(t.local.Partitions) > len(t.source.Partitions):
		x.refuse(t, "it has %d partitions, but only %d at the source: add partitions there",
			len(t.local.Partitions), len(t.source.Partitions))
	default:
		t.Partitions = make([]Partition, len(t.local.Partitions))
		t.fence = event.Fence{Topic: t.local.ID, Mirror: x.request.Mirror}
		t.origin = event.Origin{
			Mirror: x.request.Mirror, Topic: t.source.ID, CreatedMs: x.request.NowMs,
			Clusters: []string{x.source.ClusterID}, SourceEpoch: t.source.HighestEpoch(),
		}
		x.plan.Topics = append(x.plan.Topics, t)
	}
	return nil
}

func (x *examination) refuse(t *Topic, format string, args ...any) {
	x.plan.Refused = append(x.plan.Refused, Refusal{t.Name, fmt.Sprintf(format, args...)})
}

// comparePartitions fills in the partitions of the plan's topics.
func (x *examination) comparePartitions() error {
	var all []*comparison
	for _, t := range x.plan.Topics {
		for i := range t.Partitions {
			number := int32(i)
			t.Partitions[i].Partition = number
			all = append(all, &comparison{
				local: remoteLog{cluster: x.request.Local, topic: t.local, partition: number},
				source: remoteLog{
					cluster: x.request.Source, topic: t.source, partition: number, where: " at the source",
				},
				result: &t.Partitions[i], nowMs: x.request.NowMs,
			})
		}
	}
	return x.request.Each(len(all), func(i int) error { return all[i].run() })
}

// validateTopics refuses the topics whose truncation the controller would refuse.
func (x *examination) validateTopics() error {
	topics := x.plan.Topics
	x.plan.Topics = []*Topic{}
	for _, t := range topics {
		err := t.failBack(x.request.Local, true)
		switch refusal, refused := errors.AsType[*CodeError](err); {
		case refused && refusal.Code == event.CodePolicyViolation:
			x.refuse(t, "%s", refusal.Reason)
		case err != nil:
			return fmt.Errorf("topic %s: %w", t.Name, err)
		default:
			x.plan.Topics = append(x.plan.Topics, t)
		}
	}
	return nil
}

// Apply rewinds the groups, and then truncates the topics one at a time and adds them to the mirror, which must exist.
// In that order, an interruption can only make consumers repeat records. p must be a result of Plan.Fence.
func (p *Plan) Apply(local Cluster) error {
	if len(p.Refused) > 0 {
		invariant.Violated("FB-1: a plan is applied although it refuses topic %s", p.Refused[0].Topic)
	}
	if !p.fenced {
		invariant.Violated("FB-3: a plan of mirror %s is applied although its topics were writable", p.mirror)
	}
	for _, r := range p.Rewinds {
		if err := r.apply(local); err != nil {
			return fmt.Errorf("cannot rewind group %s in %s-%d: %w", r.Group, r.Topic, r.Partition, err)
		}
	}
	for _, r := range p.recommits {
		if err := r.recommit(local); err != nil {
			return fmt.Errorf("cannot commit the offset of group %s in %s-%d: %w", r.Group, r.Topic, r.Partition, err)
		}
	}
	for _, t := range p.Topics {
		if err := t.failBack(local, false); err != nil {
			return fmt.Errorf("cannot truncate topic %s: %w", t.Name, err)
		}
	}
	// An earlier attempt may have fenced topics that are excluded now.
	return operate(local, &event.RemoveFences{Mirror: p.mirror})
}

func (t *Topic) failBack(local Cluster, validateOnly bool) error {
	req := &event.FailBack{Topic: t.local.ID, Origin: t.origin, FenceEpoch: t.fence.Epoch, ValidateOnly: validateOnly}
	for _, p := range t.Partitions {
		req.Partitions = append(req.Partitions, p.truncation)
	}
	return operate(local, req)
}

// operate sends a request to the controller.
func operate(local Cluster, req event.Operation) error {
	reply, err := call[*event.AdminReply](local, event.NoNode, req)
	if err != nil {
		return err
	}
	return errorOf(reply.Code, reply.Reason)
}
