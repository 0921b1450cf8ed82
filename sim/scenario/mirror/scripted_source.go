package mirror

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/mirror"
	"github.com/highwater-log/highwater/core/record"
)

// scriptedSource is the source of the second mirror, or of the scenario. It is a table of topics and groups that
// responds like a cluster of two brokers. It costs almost nothing to simulate, and can be in states that a run of real
// brokers seldom or never reaches, such as those of Apache Kafka. scripted_changes.go changes it.
type scriptedSource struct {
	run    *run
	rand   *rand.Rand
	topics []*scriptedTopic // by name
	groups []*scriptedGroup
	ids    byte // topic IDs so far

	// Until failingUntil, requests whose type has the name failing get errors. All do if that is "".
	failing      string
	failingUntil event.Time
	describedAt  event.Time // when the last response with configs arrives
	users        int        // changes of its users so far
}

type scriptedTopic struct {
	name       string
	id         event.UUID
	earlierID  event.UUID // before it was last recreated
	internal   bool
	deleted    bool
	code       event.Code // of its metadata
	configs    []event.Config
	partitions []*scriptedLog
}

type scriptedLog struct {
	leader, deposed event.Leader
	batches         []record.Batch
	start, end      int64
	open            []openTransaction // oldest first
	clean, purged   int64
}

type openTransaction struct{ producer, first int64 }

type scriptedGroup struct {
	event.ListedGroup
	offsets []event.TopicOffsets
	configs []event.Config
}

const (
	scriptedCluster = "scripted"
	scriptedServer  = "scripted:9092"
	// targetServer is the address at which a mirror finds its own cluster.
	targetServer = "target:9092"
)

func (s *scriptedSource) oneIn(n int) bool { return s.rand.IntN(n) == 0 }

func pick[T any](r *rand.Rand, values ...T) T { return values[r.IntN(len(values))] }

// call executes a request of a target broker.
func (s *scriptedSource) call(call *event.MirrorCall, respond func(*event.MirrorResult)) {
	s.run.spawn(func(a *client) {
		if fetch, ok := call.Request.(*event.Fetch); ok {
			deadline := a.now + event.Time(fetch.MaxWaitMs)*ms
			a.await(func() bool { return a.now >= deadline || s.hasNews(fetch) })
		}
		result := &event.MirrorResult{Error: "no response"}
		failing := a.now < s.failingUntil && strings.HasSuffix(fmt.Sprintf("%T", call.Request), s.failing)
		if !failing {
			result = &event.MirrorResult{Reply: s.reply(call, event.CodeNone)}
		} else if _, isCopy := call.Request.(*event.MirrorCopy); !isCopy && !s.oneIn(3) {
			result = &event.MirrorResult{Reply: s.reply(call, event.CodeLeaderNotAvailable)}
		}
		delay := pick(s.rand, 5*ms, 5*ms, 10*ms, 10*ms, 20*ms, 20*ms, 40*ms, 150*ms)
		if req, ok := call.Request.(*event.DescribeConfigs); ok && req.Resources[0].Type == event.ResourceTopic {
			s.describedAt = a.now + delay
		}
		a.sleep(delay)
		respond(result)
	})
}

// reply returns the response to a request. Unless code is CodeNone, the request or its items fail with that.
func (s *scriptedSource) reply(call *event.MirrorCall, code event.Code) event.Body {
	whole := pick(s.rand, code, event.CodeNone)
	switch req := call.Request.(type) {
	case *event.Metadata:
		return s.describeTopics(call.Source.Servers, code)
	case *event.DescribeConfigs:
		reply := &event.DescribeConfigsReply{}
		for _, r := range req.Resources {
			configs := s.configsOf(r)
			reply.Resources = append(reply.Resources, event.ConfigResourceReply{Code: code, Configs: configs})
		}
		return reply
	case *event.Fetch:
		reply, room := event.NewFetchReply(len(req.Partitions), event.CodeNone), int(req.MaxBytes)
		reply.Code = whole
		for i := range req.Partitions {
			reply.Partitions[i] = s.fetch(&req.Partitions[i], room, code)
			room -= reply.Partitions[i].Bytes()
		}
		return reply
	case *event.DescribeOrigins:
		return s.describeOrigins(req, code)
	case *event.ListOffsets:
		return s.listOffsets(req, code)
	case *event.ListGroups:
		reply := &event.ListGroupsReply{Code: code}
		if s.topic(metadata.OffsetsTopic).partitions[0].leader.Node < 0 {
			return reply // No broker lists a group that has no coordinator, and none reports an error.
		}
		for i, g := range s.groups {
			if i%2 == int(call.Broker) || i == 0 { // The coordinator of the first group is moving.
				reply.Groups = append(reply.Groups, g.ListedGroup)
			}
		}
		return reply
	case *event.ListConfigResources:
		return s.listConfigured(code)
	case *event.ShareOffsets:
		return s.describeShareOffsets(string(req.GroupID), code)
	case *event.OffsetFetch:
		return s.fetchOffsets(string(req.GroupID), whole, code)
	}
	copied := &event.MirrorCopied{Summary: fmt.Sprint(s.users, " users"), Owned: fmt.Sprint("users-", s.users/2)}
	if s.users%2 == 1 {
		copied.Notes = []string{"a principal is local"}
	}
	if s.users%3 == 2 {
		copied.Problems = []string{"a user has another password"}
	}
	return copied
}

// topic returns the topic with a name that the source has listed.
func (s *scriptedSource) topic(name string) *scriptedTopic {
	return s.topics[slices.IndexFunc(s.topics, func(t *scriptedTopic) bool { return t.name == name })]
}

func (s *scriptedSource) describeTopics(server string, code event.Code) *event.MetadataReply {
	reply := &event.MetadataReply{ClusterID: scriptedCluster, Brokers: []event.Broker{{Node: 0}, {Node: 1}}}
	if server == targetServer {
		reply.ClusterID = s.run.target.Ledger().Image().ClusterID()
	}
	outdated := s.oneIn(12)
	for _, t := range s.topics {
		described := event.MetadataTopicReply{Code: cmp.Or(t.code, code), Name: t.name, ID: t.id, Internal: t.internal}
		if outdated {
			described.ID = cmp.Or(t.earlierID, t.id)
		}
		for i, l := range t.partitions {
			p := event.MetadataPartition{Partition: int32(i), Leader: l.leader}
			if outdated {
				p.Leader = l.deposed
			}
			described.Partitions = append(described.Partitions, p)
		}
		if !t.deleted {
			reply.Topics = append(reply.Topics, described)
		}
	}
	return reply
}

// log returns a partition, or else the error for a request that names the given leader epoch.
func (s *scriptedSource) log(topic string, partition, epoch int32) (*scriptedLog, event.Code) {
	t := s.topic(topic)
	if t.deleted || int(partition) >= len(t.partitions) {
		return nil, event.CodeUnknownTopicOrPartition
	}
	if l := t.partitions[partition]; l.leader.Node >= 0 && l.leader.Epoch == epoch {
		return l, event.CodeNone
	}
	return nil, event.CodeNotLeaderOrFollower
}

// hasNews reports whether a fetch gets records or an error.
func (s *scriptedSource) hasNews(req *event.Fetch) bool {
	return slices.ContainsFunc(req.Partitions, func(p event.FetchPartition) bool {
		l, _ := s.log(p.Name, p.Partition, p.CurrentEpoch)
		return l == nil || p.Offset != l.end
	})
}

// fetch returns batches until they have room bytes or more.
func (s *scriptedSource) fetch(p *event.FetchPartition, room int, code event.Code) event.FetchPartitionReply {
	l, missing := s.log(p.Name, p.Partition, p.CurrentEpoch)
	switch {
	case code != event.CodeNone: // A deposed leader may lack records.
		code = pick(s.rand, code, event.CodeThrottlingQuotaExceeded, event.CodeOffsetOutOfRange, event.CodeNone)
		return event.FetchPartitionReply{Code: code, Diverging: code == event.CodeNone}
	case l == nil:
		return event.FetchPartitionReply{Code: missing}
	case s.topic(p.Name).id != p.ID:
		return event.FetchPartitionReply{Code: event.CodeUnknownTopicID}
	case p.LastFetchedEpoch >= 0 && l.endOfEpoch(p.LastFetchedEpoch) < p.Offset && p.Offset >= l.start:
		return event.FetchPartitionReply{Diverging: true, DivergingEnd: l.endOfEpoch(p.LastFetchedEpoch)}
	case p.Offset < l.start || p.Offset > l.end:
		return event.FetchPartitionReply{Code: event.CodeOffsetOutOfRange}
	}
	reply := event.FetchPartitionReply{
		HighWatermark: l.end, LastStable: l.end, LogStart: l.start, Clean: l.clean, Purged: l.purged,
	}
	if len(l.open) > 0 {
		reply.LastStable = l.open[0].first
	}
	var data []byte
	for _, b := range l.batches {
		if b.NextOffset() > p.Offset && len(data) < room {
			data = append(data, b...)
		}
	}
	reply.Records, reply.Code = mirror.Convert(data)
	return reply
}

func (l *scriptedLog) endOfEpoch(epoch int32) int64 {
	for _, b := range l.batches {
		if b.LeaderEpoch() > epoch {
			return b.BaseOffset()
		}
	}
	return l.end
}

func (s *scriptedSource) listOffsets(req *event.ListOffsets, code event.Code) *event.ListOffsetsReply {
	reply := event.NewListOffsetsReply(len(req.Partitions), code)
	for i, p := range req.Partitions {
		switch l, missing := s.log(p.Name, p.Partition, p.CurrentEpoch); {
		case l == nil || code != event.CodeNone:
			reply.Partitions[i].Code = cmp.Or(missing, code)
		case p.Timestamp == event.TimestampEarliest:
			reply.Partitions[i].Offset = l.start
		default:
			reply.Partitions[i].Offset = l.end
		}
	}
	return reply
}

func (s *scriptedSource) fetchOffsets(id string, whole, each event.Code) *event.OffsetFetchReply {
	reply := &event.OffsetFetchReply{Code: whole}
	for _, g := range s.groups {
		for _, t := range g.offsets {
			if g.ID != id {
				break
			}
			t.Partitions = slices.Clone(t.Partitions)
			t.Partitions[0].Code = each
			reply.Topics = append(reply.Topics, t)
		}
	}
	return reply
}

// originVia returns the config of a topic that is itself a copy of a topic of the given cluster.
// The mirror that writes it has the name of that cluster.
func originVia(cluster string) event.Config {
	return event.Config{Key: metadata.OriginConfig, Value: cluster, Source: event.SourceTopic}
}

func (s *scriptedSource) describeOrigins(req *event.DescribeOrigins, code event.Code) event.Body {
	reply := &event.DescribeOriginsReply{AdminReply: event.AdminReply{Code: code}}
	for _, t := range s.topics {
		for _, c := range t.configs {
			if c.Key == metadata.OriginConfig && slices.Contains(req.Topics, t.id) {
				origin := event.Origin{Mirror: c.Value, MirrorID: 1, Topic: event.UUID{1}, Clusters: []string{c.Value}}
				reply.Mirrored = append(reply.Mirrored, event.TopicOrigin{Topic: t.id, Origin: origin})
			}
		}
	}
	return reply
}
