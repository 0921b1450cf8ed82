package api

import (
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/net/kafka"
)

// AlterUserScramCredentials (key 51), version 0 (KIP-554). The response has one result for each user.
var alterCredentials = handler{
	key:    kafka.KeyAlterCredentials,
	decode: decodeAlterCredentials,
	encode: encodeAlterCredentials,
}

func decodeAlterCredentials(_ *API, p *Pending) (event.Body, kmsg.Response) {
	req := p.request.(*kmsg.AlterUserSCRAMCredentialsRequest)
	changes := make([]event.CredentialChange, 0, len(req.Deletions)+len(req.Upsertions))
	for _, d := range req.Deletions {
		changes = append(changes, event.CredentialChange{
			User: d.Name, Mechanism: event.ScramMechanism(d.Mechanism), Delete: true,
		})
	}
	for _, u := range req.Upsertions {
		changes = append(changes, event.CredentialChange{
			User: u.Name, Mechanism: event.ScramMechanism(u.Mechanism), Iterations: u.Iterations,
			Salt: string(u.Salt), SaltedPassword: event.Secret(u.SaltedPassword),
			Keys: event.Secret(taggedString(&u.UnknownTags, kafka.TagKeys)),
		})
	}
	slices.SortStableFunc(changes, func(a, b event.CredentialChange) int { return strings.Compare(a.User, b.User) })
	return &event.AlterCredentials{Changes: changes}, nil
}

func encodeAlterCredentials(_ *API, p *Pending, reply event.Body) (bufs [][]byte, closing bool) {
	r, resp := as[*event.AlterCredentialsReply](p, reply), response(p, kmsg.NewPtrAlterUserSCRAMCredentialsResponse)
	resp.Results = make([]kmsg.AlterUserSCRAMCredentialsResponseResult, len(r.Users))
	for i, u := range r.Users {
		to := &resp.Results[i]
		to.User, to.ErrorCode, to.ErrorMessage = u.User, int16(u.Code), p.itemText(u.Code, u.Reason)
	}
	return p.reply(resp, len(r.Users))
}
