package api

import (
	"bytes"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/net/kafka"
)

// The expected codes are those that Apache Kafka 4.4.0 returned for the same raw requests.
func TestKafka44_APIVersionsChecksIdentity(t *testing.T) {
	a := New(Config{})
	cluster := serveOnNewBroker(t, &event.DescribeCluster{}).(*event.DescribeClusterReply).ClusterID
	for _, test := range []struct {
		cluster string
		node    int32
		want    int16
	}{{"", -1, 0}, {cluster, 1, 0}, {cluster, 2, 129}, {"other", 1, 129}, {cluster, -1, 42}, {"", 1, 42}} {
		req := example(kafka.KeyAPIVersions, 5).(*kmsg.ApiVersionsRequest)
		req.ClusterID, req.NodeID = text(test.cluster), test.node
		out := a.Decode(requestID, frameOf(req))
		if out.Body != nil {
			out.Response, _ = a.Encode(out.Pending, serveOnNewBroker(t, out.Body))
		}
		r := clientReads(t, req, bytes.Join(out.Response, nil)).(*kmsg.ApiVersionsResponse)
		if r.ErrorCode != test.want || (len(r.ApiKeys) > 0) != (test.want == 0) {
			t.Errorf("%+v: got error %d and %d keys", test, r.ErrorCode, len(r.ApiKeys))
		}
	}
}

// Kafka 4.4.0 accepts configs for a group that does not exist, within these ranges.
func TestKafka44_GroupConfigs(t *testing.T) {
	for setting, want := range map[string]event.Code{
		"consumer.session.timeout.ms=45000": 0, "consumer.session.timeout.ms=44999": 40,
		"consumer.session.timeout.ms=60001": 40, "consumer.assignment.interval.ms=0": 0,
		"consumer.assignment.interval.ms=15001": 40, "consumer.assignor.offload.enable=false": 0, "retention.ms=1": 40,
	} {
		key, v, _ := strings.Cut(setting, "=")
		r := serveOnNewBroker(t, &event.AlterConfigs{Resources: []event.ConfigAlteration{
			{Type: event.ResourceGroup, Name: "g", Ops: []event.ConfigOp{{Key: key, Value: v}}},
		}}).(*event.AlterConfigsReply).Resources[0]
		if r.Code != want {
			t.Errorf("%s: got %+v, want error %d", setting, r, want)
		}
	}
	r := serveOnNewBroker(t, &event.DescribeConfigs{Resources: []event.ConfigResource{
		{Type: event.ResourceGroup, Name: "g"},
	}}).(*event.DescribeConfigsReply).Resources[0]
	if len(r.Configs) != 26 || r.Configs[2].Value != "45000" {
		t.Errorf("got %+v, want 26 defaults and no consumer.assignor.offload.enable", r)
	}
}

// kminion 2.3.5, kcl and consoles show the guess of franz-go's kversion. Without the APIs of delegation tokens, that of
// franz-go 1.22.2 is "between v1.0 and v1.1". An exact guess would need Kafka's inter-broker APIs for share state.
func TestAPIVersions_ToolsGuessARecentRelease(t *testing.T) {
	req := example(kafka.KeyAPIVersions, 3)
	out := New(Config{}).Decode(requestID, frameOf(req))
	r := clientReads(t, req, bytes.Join(out.Response, nil)).(*kmsg.ApiVersionsResponse)
	if got, want := kversion.FromApiVersionsResponse(r).VersionGuess(), "at least v3.9"; got != want {
		t.Errorf("got the guess %q, want %q", got, want)
	}
}
