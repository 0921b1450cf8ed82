package kafka

import (
	"os"
	"regexp"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
)

func TestTags_AreDistinctAndDocumented(t *testing.T) {
	source, _ := os.ReadFile("tags.go")
	page, _ := os.ReadFile("../../docs/internals/protocol/brokers.md")
	numbers := func(pattern string, text []byte) (list []string) {
		for _, m := range regexp.MustCompile(pattern).FindAllSubmatch(text, -1) {
			list = append(list, "10"+string(m[1]))
		}
		slices.Sort(list)
		return list
	}
	declared, documented := numbers(`= 10_(\d+)`, source), slices.Compact(numbers(`(?m)^\| 10(\d{3}) `, page))
	if len(declared) == 0 || !slices.Equal(declared, documented) {
		t.Errorf("tags.go declares %s, but brokers.md lists %s", declared, documented)
	}
}

func TestOperation_CountsForAdmission(t *testing.T) {
	const size = 80_000
	frame := kmsg.NewRequestFormatter().AppendRequest(nil,
		OperationRequest(&event.ReportCanary{Report: make([]byte, size)}), 1)[4:]
	if got := CountElements(frame); got < size/payloadPerElement || EstimateResponseSize(frame) == 0 {
		t.Errorf("got %d elements and a response of %d bytes", got, EstimateResponseSize(frame))
	}
}

func TestReadOperation_RefusesOlderCommands(t *testing.T) {
	req := kmsg.NewPtrDescribeClusterRequest()
	req.UnknownTags.Set(10_088, []byte(`{"subject":"clients"}`))
	if _, f := ReadOperation(req); f.Code != event.CodeUnsupportedVersion {
		t.Errorf("got %+v, want UNSUPPORTED_VERSION", f)
	}
}
