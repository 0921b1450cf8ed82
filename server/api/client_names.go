package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/net/kafka"
)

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
