package api

import (
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/wire"
	"github.com/highwater-log/highwater/server/diagnostics/condition"
)

// A DescribeCluster request with an empty tagConditions asks for the responder's conditions. The response has the
// same tag if the caller may describe the cluster:
//
//	(kind remedy subject detail since_unix_ms)...

// RequestConditions makes req ask for the conditions of the broker that receives it.
func RequestConditions(req *kmsg.DescribeClusterRequest) { req.UnknownTags.Set(tagConditions, nil) }

func setConditions(tags *kmsg.Tags, conditions []condition.Condition) {
	w := wire.NewWriter(nil)
	for _, c := range conditions {
		for _, s := range []string{c.Kind.ID, c.Kind.Remedy, c.Subject, c.Detail} {
			w.CompactString(s)
		}
		w.Int64(c.Since.UnixMilli())
	}
	tags.Set(tagConditions, w.Bytes())
}

// Conditions returns the conditions in resp, up to the first malformed one.
func Conditions(resp *kmsg.DescribeClusterResponse) (conditions []condition.Condition) {
	r := wire.NewReader([]byte(taggedString(&resp.UnknownTags, tagConditions)))
	for r.Len() > 0 {
		c := condition.Condition{
			Kind:    condition.Kind{ID: r.CompactString(), Remedy: r.CompactString()},
			Subject: r.CompactString(), Detail: r.CompactString(), Since: time.UnixMilli(r.Int64()),
		}
		if r.Err() != nil {
			break
		}
		conditions = append(conditions, c)
	}
	return conditions
}
