package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/net/kafka"
)

// ApiVersions (key 18), versions 0 to 5.
//
//	v0   supported version ranges
//	v1   throttle time
//	v2   no change in layout
//	v3   flexible; name and version of the client's software (KIP-511); features (KIP-584)
//	v4   features may begin at version 0
//	v5   the cluster id and node id that the client expects
//
// The core is involved only to check those IDs. A newer version gets a version 0 response with UNSUPPORTED_VERSION and
// the supported range, so that the client can retry (KIP-511). The response header is always version 0.
var apiVersions = handler{
	key:    kafka.KeyAPIVersions,
	decode: decodeAPIVersions,
	encode: encodeAPIVersions,
}

func decodeAPIVersions(a *API, p *Pending) (event.Body, kmsg.Response) {
	switch req := p.request.(*kmsg.ApiVersionsRequest); {
	case req.Version >= 3 &&
		(!validSoftwareName(req.ClientSoftwareName) || !validSoftwareName(req.ClientSoftwareVersion)),
		(req.ClusterID != nil) != (req.NodeID != -1):
		return nil, a.apiVersionsResponse(p, event.CodeInvalidRequest)
	case req.ClusterID != nil:
		return &event.CheckIdentity{ClusterID: *req.ClusterID, Node: event.NodeID(req.NodeID)}, nil
	}
	return nil, a.apiVersionsResponse(p, event.CodeNone)
}

func encodeAPIVersions(a *API, p *Pending, reply event.Body) (bufs [][]byte, closing bool) {
	return p.reply(a.apiVersionsResponse(p, as[*event.AdminReply](p, reply).Code), 8)
}

func (a *API) apiVersionsResponse(p *Pending, code event.Code) kmsg.Response {
	resp := response(p, kmsg.NewPtrApiVersionsResponse)
	resp.ErrorCode = int16(code)
	if code != event.CodeNone {
		return resp
	}
	resp.ApiKeys = make([]kmsg.ApiVersionsResponseApiKey, 0, len(a.table))
	for _, row := range a.table {
		resp.ApiKeys = append(resp.ApiKeys, versionRange(row))
	}
	resp.FinalizedFeaturesEpoch = 0
	if a.host != nil {
		addLevelFeature(resp, a.host.Level())
	}
	for _, f := range event.FixedFeatures() {
		resp.SupportedFeatures = append(resp.SupportedFeatures,
			kmsg.ApiVersionsResponseSupportedFeature{Name: f.Name, MinVersion: f.Min, MaxVersion: f.Max})
		resp.FinalizedFeatures = append(resp.FinalizedFeatures,
			kmsg.ApiVersionsResponseFinalizedFeature{Name: f.Name, MinVersionLevel: f.Max, MaxVersionLevel: f.Max})
	}
	return resp
}

// addLevelFeature adds the only feature that changes. Its level never decreases, so it also serves as the epoch.
func addLevelFeature(resp *kmsg.ApiVersionsResponse, level event.Level) {
	resp.SupportedFeatures = append(resp.SupportedFeatures, kmsg.ApiVersionsResponseSupportedFeature{
		Name: event.LevelFeature, MinVersion: int16(event.BaseLevel), MaxVersion: int16(event.MaxLevel),
	})
	resp.FinalizedFeaturesEpoch = int64(level)
	if level != 0 {
		resp.FinalizedFeatures = append(resp.FinalizedFeatures, kmsg.ApiVersionsResponseFinalizedFeature{
			Name: event.LevelFeature, MinVersionLevel: int16(level), MaxVersionLevel: int16(level),
		})
	}
}

// downgrade encodes the response to an unsupported ApiVersions version.
func (a *API) downgrade(h kafka.Header) []byte {
	resp := kmsg.NewPtrApiVersionsResponse()
	resp.ErrorCode = int16(event.CodeUnsupportedVersion)
	if row, ok := a.table.Lookup(kafka.KeyAPIVersions); ok {
		resp.ApiKeys = append(resp.ApiKeys, versionRange(row))
	}
	return kafka.Encode(h, resp, 64)
}

func versionRange(row kafka.API) kmsg.ApiVersionsResponseApiKey {
	k := kmsg.NewApiVersionsResponseApiKey()
	k.ApiKey, k.MinVersion, k.MaxVersion = int16(row.Key), row.Advertised, row.Max
	return k
}

// validSoftwareName reports whether s is letters, digits, dots and dashes, and begins and ends with a letter or digit.
func validSoftwareName(s string) bool {
	for i := range len(s) {
		inner := s[i] == '.' || s[i] == '-'
		if !alphanumeric(s[i]) && (!inner || i == 0 || i == len(s)-1) {
			return false
		}
	}
	return len(s) > 0
}

func alphanumeric(c byte) bool {
	return 'a' <= c && c <= 'z' || 'A' <= c && c <= 'Z' || '0' <= c && c <= '9'
}
