package api

import (
	"errors"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/net/kafka"
)

// A DescribeCluster request with tagDiagnostics carries a query for the process that receives it. The response has
// an error code, or the result in the same tag, and lists no brokers. Package diagnostics defines both payloads.

// ErrNoDiagnostics reports a broker that has ignored a diagnostic query.
var ErrNoDiagnostics = errors.New("the broker does not serve diagnostics: it is not Highwater, or an older release")

// DiagnosticRequest returns a request that carries query, which must not be empty.
func DiagnosticRequest(query []byte) *kmsg.DescribeClusterRequest {
	req := kmsg.NewPtrDescribeClusterRequest()
	req.UnknownTags.Set(tagDiagnostics, query)
	return req
}

// DiagnosticResult returns the result in a response without an error code, or ErrNoDiagnostics.
func DiagnosticResult(resp *kmsg.DescribeClusterResponse) ([]byte, error) {
	if result := taggedString(&resp.UnknownTags, tagDiagnostics); result != "" {
		return []byte(result), nil
	}
	return nil, ErrNoDiagnostics
}

// DiagnosticQuery returns the query in p's request, or nothing.
func (p *Pending) DiagnosticQuery() []byte {
	if req, ok := p.request.(*kmsg.DescribeClusterRequest); ok {
		return []byte(taggedString(&req.UnknownTags, tagDiagnostics))
	}
	return nil
}

// EncodeDiagnostics returns the response to a request with a query. It holds result unless f has a code.
func (p *Pending) EncodeDiagnostics(result []byte, f event.Failure) [][]byte {
	resp := response(p, kmsg.NewPtrDescribeClusterResponse)
	resp.ErrorCode, resp.ErrorMessage = int16(f.Code), text(f.Reason)
	if f.Code == event.CodeNone {
		resp.UnknownTags.Set(tagDiagnostics, result)
	}
	bufs, _ := p.reply(resp, len(result)/replyItem) // results are far below the size that cannot be encoded
	return bufs
}

// ClientNames returns the client ID in a request frame and, for ApiVersions from version 3, the name and version of
// the client's software (KIP-511). Values that the frame lacks are empty.
func ClientNames(frame []byte) (clientID, software, version string) {
	h, body, err := kafka.ReadHeader(frame)
	if err != nil {
		return "", "", ""
	}
	req := kmsg.ApiVersionsRequest{Version: h.Version}
	if h.Key != kafka.KeyAPIVersions || kafka.Check(h, body) != nil || req.ReadFrom(body) != nil {
		return string(h.ClientID), "", ""
	}
	return string(h.ClientID), req.ClientSoftwareName, req.ClientSoftwareVersion
}
