package kafka

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestEstimateResponseSize(t *testing.T) {
	format := kmsg.NewRequestFormatter(kmsg.FormatterClientID("me"))
	frame := func(r kmsg.Request) []byte { return format.AppendRequest(nil, r, 1)[4:] }
	api, _ := Lookup(KeyFetch)
	for v := api.Served; v <= api.Max; v++ {
		r := kmsg.NewPtrFetchRequest()
		r.Version, r.MaxWaitMillis, r.MinBytes = v, 5, 6
		for _, c := range []struct {
			maxBytes int32
			want     int
		}{{50 << 20, 50 << 20}, {1, minFetchEstimate}, {-1, minFetchEstimate}} {
			r.MaxBytes = c.maxBytes
			if got := EstimateResponseSize(frame(r)); got != c.want {
				t.Errorf("version %d, max bytes %d: got %d, want %d", v, c.maxBytes, got, c.want)
			}
		}
		if got := EstimateResponseSize(frame(r)[:20]); got != 0 {
			t.Errorf("version %d, truncated request: got %d, want 0", v, got)
		}
	}
	if got := EstimateResponseSize(frame(kmsg.NewPtrMetadataRequest())); got != listingEstimate {
		t.Errorf("Metadata request: got %d, want %d", got, listingEstimate)
	}
	if got := EstimateResponseSize(frame(kmsg.NewPtrProduceRequest())); got != 0 {
		t.Errorf("Produce request: got %d, want 0", got)
	}
}
