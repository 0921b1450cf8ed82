package protocol

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/mirror"
)

// DecodeFailback is DecodeBackup for a request of core/failback, which EncodeBackup encodes too. It leaves the headers
// of batches as they are stored.
func DecodeFailback(sent event.Body, resp kmsg.Response) event.MirrorResult {
	if r, ok := resp.(*kmsg.FetchResponse); ok && r.Version >= minFetchVersion {
		return event.MirrorResult{Reply: decodeFetch(sent.(*event.Fetch), r, mirror.Split)}
	}
	return DecodeBackup(sent, resp)
}
