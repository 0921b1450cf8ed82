package badinput

import (
	"strconv"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// createPartitions sends CreatePartitions and returns the result for the last topic.
func createPartitions(w *rawConn, topics ...kmsg.CreatePartitionsRequestTopic) (code int16, reason string) {
	w.t.Helper()
	req := kmsg.NewPtrCreatePartitionsRequest()
	req.Version, req.TimeoutMillis, req.Topics = 3, 5000, topics
	results := roundTrip[*kmsg.CreatePartitionsResponse](w, req).Topics
	if len(results) != len(topics) {
		w.t.Fatalf("got %d results, want %d", len(results), len(topics))
	}
	last := results[len(results)-1]
	return last.ErrorCode, errorMessage(last.ErrorMessage)
}

func errorMessage(reason *string) string {
	if reason == nil {
		return ""
	}
	return *reason
}

func partitionsFor(name string, count int32, replicas ...[]int32) kmsg.CreatePartitionsRequestTopic {
	t := kmsg.NewCreatePartitionsRequestTopic()
	t.Topic, t.Count = name, count
	for _, r := range replicas {
		a := kmsg.NewCreatePartitionsRequestTopicAssignment()
		a.Replicas = r
		t.Assignment = append(t.Assignment, a)
	}
	return t
}

// An invalid CreatePartitions request is rejected and leaves existing partitions unchanged.
func TestCreatePartitions_RejectsInvalid(t *testing.T) {
	r := newHarness(t)
	for _, c := range []struct {
		name     string
		topics   []kmsg.CreatePartitionsRequestTopic
		code     int16
		wantText string
	}{
		{"same count", []kmsg.CreatePartitionsRequestTopic{partitionsFor(target, 1)}, invalidPartitions,
			"already has 1"},
		{"fewer", []kmsg.CreatePartitionsRequestTopic{partitionsFor(target, 0)}, invalidPartitions,
			"not be an increase"},
		{"negative count", []kmsg.CreatePartitionsRequestTopic{partitionsFor(target, -1<<31)}, invalidPartitions,
			"not be an increase"},
		{"2^31-1 partitions", []kmsg.CreatePartitionsRequestTopic{partitionsFor(target, 1<<31-1)}, policyViolation,
			"at most 10000 partitions"},
		{"unknown topic", []kmsg.CreatePartitionsRequestTopic{partitionsFor("unknown", 3)}, unknownTopic,
			"does not exist"},
		{"empty topic name", []kmsg.CreatePartitionsRequestTopic{partitionsFor("", 3)}, unknownTopic, "does not exist"},
		{"twice", []kmsg.CreatePartitionsRequestTopic{partitionsFor(target, 3), partitionsFor(target, 4)},
			invalidRequest, "duplicate topic"},
		{"unknown broker", []kmsg.CreatePartitionsRequestTopic{partitionsFor(target, 2, []int32{77})},
			invalidAssignment, "not registered"},
		{"empty assignment", []kmsg.CreatePartitionsRequestTopic{partitionsFor(target, 2, nil)}, invalidAssignment,
			"no replicas"},
		{"too few assignments", []kmsg.CreatePartitionsRequestTopic{partitionsFor(target, 4, []int32{1})},
			invalidAssignment, "3 partition(s)"},
		{"duplicate replica", []kmsg.CreatePartitionsRequestTopic{partitionsFor(target, 2, []int32{1, 1})},
			invalidAssignment, "twice"},
	} {
		t.Run(c.name, func(t *testing.T) {
			w := dial(t, r.Address)
			if code, reason := createPartitions(w, c.topics...); code != c.code ||
				!strings.Contains(reason, c.wantText) {
				t.Errorf("error %d (%q), want %d and %q", code, reason, c.code, c.wantText)
			}
			req := metadataRequest(target)
			if n := len(roundTrip[*kmsg.MetadataResponse](w, req).Topics[0].Partitions); n != 1 {
				t.Errorf("target topic has %d partitions, want 1", n)
			}
			r.checkHealthy(t)
		})
	}
}

// A request with too many topics or resources is rejected and changes nothing.
func TestOversizedAdminRequests(t *testing.T) {
	r := newHarness(t)
	w := dial(t, r.Address)
	var topics []kmsg.CreatePartitionsRequestTopic
	req := kmsg.NewPtrIncrementalAlterConfigsRequest()
	req.Version = 1
	for i := range 20_000 {
		topics = append(topics, partitionsFor(strings.Repeat("x", i%200)+strconv.Itoa(i), 9))
		resource := kmsg.NewIncrementalAlterConfigsRequestResource()
		resource.ResourceType, resource.ResourceName = kmsg.ConfigResourceTypeTopic, topics[i].Topic
		req.Resources = append(req.Resources, resource)
	}
	if code, reason := createPartitions(w, topics...); code != policyViolation ||
		!strings.Contains(reason, "at most 1000 topics") {
		t.Errorf("error %d (%q)", code, reason)
	}
	results := roundTrip[*kmsg.IncrementalAlterConfigsResponse](w, req).Resources
	if last := results[len(results)-1]; last.ErrorCode != policyViolation ||
		!strings.Contains(errorMessage(last.ErrorMessage), "1000 resources") {
		t.Errorf("error %d (%q)", last.ErrorCode, errorMessage(last.ErrorMessage))
	}
	r.checkHealthy(t)
}

// alterConfig changes one key with IncrementalAlterConfigs and returns the error code and message.
func alterConfig(
	w *rawConn, kind kmsg.ConfigResourceType, name, key string, op kmsg.IncrementalAlterConfigOp, value *string,
) (int16, string) {
	w.t.Helper()
	c := kmsg.NewIncrementalAlterConfigsRequestResourceConfig()
	c.Name, c.Op, c.Value = key, op, value
	r := kmsg.NewIncrementalAlterConfigsRequestResource()
	r.ResourceType, r.ResourceName = kind, name
	r.Configs = []kmsg.IncrementalAlterConfigsRequestResourceConfig{c}
	req := kmsg.NewPtrIncrementalAlterConfigsRequest()
	req.Version, req.Resources = 1, []kmsg.IncrementalAlterConfigsRequestResource{r}
	result := roundTrip[*kmsg.IncrementalAlterConfigsResponse](w, req).Resources[0]
	return result.ErrorCode, errorMessage(result.ErrorMessage)
}

// AlterConfigs and IncrementalAlterConfigs both reject invalid changes with an explanation.
func TestAlterConfigs_RejectsInvalid(t *testing.T) {
	r := newHarness(t)
	text := func(s string) *string { return &s }
	for _, c := range []struct {
		what     string
		kind     kmsg.ConfigResourceType
		name     string
		key      string
		op       int8
		value    *string
		code     int16
		wantText string
	}{
		{"unknown key", 2, target, "retention.m", 0, text("1"), invalidConfig, "did you mean retention.ms?"},
		{"no key", 2, target, "", 0, text("1"), invalidConfig, "Unknown topic config name"},
		{"bad value", 2, target, "segment.bytes", 0, text("-1"), invalidConfig, "at least"},
		{"unsupported value", 2, target, "compression.type", 0, text("brotli"), invalidConfig, "one of"},
		{"above the storage limit", 2, target, "max.message.bytes", 0, text("67108865"), invalidConfig,
			"write at once"},
		{"2000 bytes", 2, target, "cleanup.policy", 0, text(strings.Repeat("x", 2000)), invalidConfig, "longer"},
		{"null", 2, target, "segment.bytes", 0, nil, invalidRequest, "Null value"},
		{"append to a number", 2, target, "segment.bytes", 2, text("1"), invalidConfig, "not a list"},
		{"unknown operation", 2, target, "segment.bytes", 9, text("1"), invalidRequest, "Unknown operation 9"},
		{"unknown topic", 2, "unknown", "segment.bytes", 0, text("5000"), unknownTopic, "does not exist"},
		{"illegal topic", 2, "../..", "segment.bytes", 0, text("5000"), invalidTopic, "illegal"},
		{"every topic", 2, "", "segment.bytes", 0, text("5000"), invalidRequest, "Default topic"},
		{"static key", 4, "1", "log.dirs", 0, text("/"), invalidRequest, "read at start"},
		{"another broker", 4, "2", "log.segment.bytes", 0, text("5000"), invalidRequest, "No broker"},
		{"not a broker", 4, "1; rm", "log.segment.bytes", 0, text("5000"), invalidRequest, "No broker"},
		{"above the storage limit, all brokers", 4, "", "message.max.bytes", 0, text("67108865"), invalidRequest,
			"write at once"},
		{"loggers", 8, "1", "root", 0, text("LOUD"), invalidRequest, "level"},
		{"groups", 32, "g", "x", 0, text("1"), invalidConfig, "Unknown group config"},
		{"unknown resource type", 64, "g", "x", 0, text("1"), invalidRequest, "type 64"},
		{"no type", 0, "g", "x", 0, text("1"), invalidRequest, "type 0"},
	} {
		t.Run(c.what, func(t *testing.T) {
			w := dial(t, r.Address)
			code, reason := alterConfig(w, c.kind, c.name, c.key, kmsg.IncrementalAlterConfigOp(c.op), c.value)
			if code != c.code || !strings.Contains(reason, c.wantText) {
				t.Errorf("error %d (%q), want %d and %q", code, reason, c.code, c.wantText)
			}
			if c.op == 0 {
				if code, reason := alterConfigLegacy(w, c.kind, c.name, c.key, c.value); code != c.code ||
					!strings.Contains(reason, c.wantText) {
					t.Errorf("AlterConfigs: error %d (%q), want %d and %q", code, reason, c.code, c.wantText)
				}
			}
			r.checkHealthy(t)
		})
	}
}

// alterConfigLegacy is like alterConfig, but uses AlterConfigs.
func alterConfigLegacy(w *rawConn, kind kmsg.ConfigResourceType, name, key string, value *string) (int16, string) {
	w.t.Helper()
	c := kmsg.NewAlterConfigsRequestResourceConfig()
	c.Name, c.Value = key, value
	r := kmsg.NewAlterConfigsRequestResource()
	r.ResourceType, r.ResourceName, r.Configs = kind, name, []kmsg.AlterConfigsRequestResourceConfig{c}
	req := kmsg.NewPtrAlterConfigsRequest()
	req.Version, req.Resources = 1, []kmsg.AlterConfigsRequestResource{r}
	result := roundTrip[*kmsg.AlterConfigsResponse](w, req).Resources[0]
	return result.ErrorCode, errorMessage(result.ErrorMessage)
}
