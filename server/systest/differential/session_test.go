package differential

import (
	"encoding/binary"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/server/systest/harness/target"
)

// timeout limits every wait. It is generous, to allow for slow machines.
const timeout = time.Minute

// versions holds Kafka's version range for each API key.
type versions map[int16]kmsg.ApiVersionsResponseApiKey

// step is a recorded response.
type step struct {
	label    string
	version  int16
	response any // see normalize
}

// session is one round of a scenario on one broker.
type session struct {
	*testing.T
	name   string // unique to the round; the name or prefix of its topics, groups and transactional IDs
	round  int
	random *rand.Rand
	pinned map[kmsg.Key]int16 // versions that override those of the round

	isKafka  bool
	address  string
	versions versions
	idle     []net.Conn
	topicIDs map[string][16]byte
	aliases  map[string][]any
	barriers int
	steps    []step
}

func newSession(t *testing.T, c *target.Cluster, v versions, name string, round int) *session {
	return &session{
		T: t, name: name, round: round, random: rand.New(rand.NewPCG(uint64(round), 0)), address: c.Bootstrap(),
		versions: v, pinned: map[kmsg.Key]int16{}, topicIDs: map[string][16]byte{}, aliases: map[string][]any{},
		isKafka: c.IsKafka,
	}
}

// prepare waits for the broker's coordinators, and returns the versions that it serves.
func prepare(t *testing.T, c *target.Cluster) versions {
	s := newSession(t, c, versions{}, "prepare", 0)
	for _, api := range s.query(kmsg.NewPtrApiVersionsRequest()).(*kmsg.ApiVersionsResponse).ApiKeys {
		if api.ApiKey == kmsg.Produce.Int16() {
			api.MinVersion = 3 // older versions are advertised but not served (KAFKA-18659)
		}
		s.versions[api.ApiKey] = api
	}
	target.Until(s, timeout, "the group coordinator", func() bool {
		s.query(&kmsg.FindCoordinatorRequest{CoordinatorKeys: []string{s.name}})
		return s.query(s.offsetFetch()).(*kmsg.OffsetFetchResponse).Groups[0].ErrorCode == 0
	})
	target.Until(s, timeout, "producer IDs", func() bool {
		return s.query(kmsg.NewPtrInitProducerIDRequest()).(*kmsg.InitProducerIDResponse).ErrorCode == 0
	})
	return s.versions
}

func (s *session) version(key kmsg.Key) int16 {
	if v, ok := s.pinned[key]; ok {
		return v
	}
	api := s.versions[key.Int16()]
	return max(api.MinVersion, api.MaxVersion-int16(s.round))
}

// do sends a request in the round's version, and records and returns the response.
func (s *session) do(label string, request kmsg.Request) kmsg.Response {
	s.Helper()
	return s.begin(label, request)()
}

// begin is do for a request that blocks. The returned function waits for the response.
func (s *session) begin(label string, request kmsg.Request) func() kmsg.Response {
	receive := s.send(request, s.version(kmsg.Key(request.Key())))
	return func() kmsg.Response {
		s.Helper()
		response := receive()
		s.record(label, response)
		return response
	}
}

func (s *session) record(label string, r kmsg.Response) {
	s.steps = append(s.steps, step{label + ": " + kmsg.NameForKey(r.Key()), r.GetVersion(), s.normalize("", r)})
}

// query sends a request in the newest version, and does not record the response.
func (s *session) query(request kmsg.Request) kmsg.Response {
	s.Helper()
	return s.send(request, s.versions[request.Key()].MaxVersion)()
}

// send writes a request to an idle connection. A client library would retry, split and rewrite requests.
func (s *session) send(request kmsg.Request, version int16) func() kmsg.Response {
	if len(s.idle) == 0 {
		c, err := net.Dial("tcp", s.address)
		target.Must(s, err)
		s.Cleanup(func() { c.Close() })
		s.idle = append(s.idle, c)
	}
	c := s.idle[len(s.idle)-1]
	s.idle = s.idle[:len(s.idle)-1]
	request.SetVersion(version)
	target.Must(s, c.SetDeadline(time.Now().Add(timeout)))
	_, err := c.Write(kmsg.NewRequestFormatter(kmsg.FormatterClientID("test")).AppendRequest(nil, request, 1))
	target.Must(s, err)
	return func() kmsg.Response {
		s.Helper()
		var size uint32
		if err := binary.Read(c, binary.BigEndian, &size); err != nil {
			s.Fatalf("no response to %T version %d: %v", request, version, err)
		}
		frame := make([]byte, size)
		_, err := io.ReadFull(c, frame)
		target.Must(s, err)
		s.idle = append(s.idle, c)
		body, response := kbin.Reader{Src: frame[4:]}, request.ResponseKind()
		if request.IsFlexible() && request.Key() != kmsg.ApiVersions.Int16() {
			kmsg.SkipTags(&body)
		}
		target.Must(s, response.ReadFrom(body.Src))
		return response
	}
}

// change is do for a controller request. It returns once the broker has applied the change. Kafka shows a metadata
// update before it has acted on it, so change makes two further updates and waits for each.
func (s *session) change(label string, request kmsg.Request) kmsg.Response {
	s.Helper()
	response := s.do(label, request)
	const key = "consumer.session.timeout.ms"
	barrier := resource{kmsg.ConfigResourceTypeGroupConfig, s.name + "-barrier"}
	for range 2 {
		s.barriers++
		value := strconv.Itoa(45_000 + s.barriers)
		s.query(barrier.alter(kmsg.IncrementalAlterConfigOpSet, key+"="+value))
		target.Until(s, timeout, "metadata", func() bool {
			return *s.query(barrier.describe(key)).(*kmsg.DescribeConfigsResponse).Resources[0].Configs[0].Value ==
				value
		})
	}
	return response
}

// save writes the recorded responses to a file in dir.
func (s *session) save(t *testing.T, dir, suffix string) {
	var text []byte
	for _, step := range s.steps {
		text = fmt.Appendf(text, "%s v%d %v\n", step.label, step.version, step.response)
	}
	if err := os.WriteFile(filepath.Join(dir, s.name+suffix), text, 0o644); err != nil {
		t.Error(err)
	}
}

// pick returns one of the choices at random.
func pick[T any](s *session, choices ...T) T { return choices[s.random.IntN(len(choices))] }

// with applies edit to a request and returns it.
func with[R any](request R, edit func(R)) R {
	edit(request)
	return request
}
