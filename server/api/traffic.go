package api

import "github.com/twmb/franz-go/pkg/kmsg"

// A DescribeCluster request with an empty tagTraffic asks for the responder's recent traffic. The response has the same
// tag, with the result of Config.Traffic, if the caller may describe the cluster.

// RequestTraffic makes req ask for the recent traffic of the broker that receives it.
func RequestTraffic(req *kmsg.DescribeClusterRequest) { req.UnknownTags.Set(tagTraffic, nil) }

// Traffic returns the encoded samples in resp. ok is false if the broker does not report any.
func Traffic(resp *kmsg.DescribeClusterResponse) (samples []byte, ok bool) {
	resp.UnknownTags.Each(func(key uint32, value []byte) {
		if key == tagTraffic {
			samples, ok = value, true
		}
	})
	return samples, ok
}

// reportTraffic adds the broker's traffic to resp if req asks for it.
func (a *API) reportTraffic(req *kmsg.DescribeClusterRequest, resp *kmsg.DescribeClusterResponse) {
	if _, asked := tagged(&req.UnknownTags, tagTraffic, 0); asked && a.traffic != nil {
		resp.UnknownTags.Set(tagTraffic, a.traffic())
	}
}
