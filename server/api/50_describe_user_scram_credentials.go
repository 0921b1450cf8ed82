package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/net/kafka"
)

// DescribeUserScramCredentials (key 50), version 0 (KIP-554).
var describeCredentials = handler{
	key:    kafka.KeyDescribeCredentials,
	decode: decodeDescribeCredentials,
	encode: encodeDescribeCredentials,
}

func decodeDescribeCredentials(_ *API, p *Pending) (event.Body, kmsg.Response) {
	req := p.request.(*kmsg.DescribeUserSCRAMCredentialsRequest)
	body := &event.DescribeCredentials{Users: make([]string, len(req.Users))}
	for i := range req.Users {
		body.Users[i] = req.Users[i].Name
	}
	_, body.Export = kafka.Tag(&req.UnknownTags, kafka.TagKeys)
	return body, nil
}

func encodeDescribeCredentials(_ *API, p *Pending, reply event.Body) (bufs [][]byte, closing bool) {
	r := as[*event.DescribeCredentialsReply](p, reply)
	resp := response(p, kmsg.NewPtrDescribeUserSCRAMCredentialsResponse)
	resp.ErrorCode, resp.ErrorMessage = int16(r.Code), text(r.Reason)
	resp.Results = make([]kmsg.DescribeUserSCRAMCredentialsResponseResult, len(r.Users))
	for i, u := range r.Users {
		to := &resp.Results[i]
		to.User, to.ErrorCode, to.ErrorMessage = u.User, int16(u.Code), text(u.Reason)
		for _, c := range u.Credentials {
			info := kmsg.NewDescribeUserSCRAMCredentialsResponseResultCredentialInfo()
			info.Mechanism, info.Iterations = int8(c.Mechanism), c.Iterations
			setString(&info.UnknownTags, kafka.TagKeys, string(c.Keys)+c.Salt)
			to.CredentialInfos = append(to.CredentialInfos, info)
		}
	}
	return p.reply(resp, len(r.Users))
}
