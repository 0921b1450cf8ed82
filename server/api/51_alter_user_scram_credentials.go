package api

import (
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/net/kafka"
)

// AlterUserScramCredentials (key 51), version 0 (KIP-554). The response has one result for each user.
func alterCredentials() handler {
	return handler{
		key:     kafka.KeyAlterCredentials,
		request: func() kmsg.Request { return kmsg.NewPtrAlterUserSCRAMCredentialsRequest() },
		decode:  decodeAlterCredentials,
		encode:  encodeAlterCredentials,
		senders: []sender{{
			accepts: isType[*event.AlterCredentials],
			request: alterCredentialsRequest,
			parse:   parseAlterCredentialsResponse,
		}},
	}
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

func alterCredentialsRequest(sent event.Body) kmsg.Request {
	req := kmsg.NewPtrAlterUserSCRAMCredentialsRequest()
	for _, c := range sent.(*event.AlterCredentials).Changes {
		if c.Delete {
			req.Deletions = append(req.Deletions, kmsg.AlterUserSCRAMCredentialsRequestDeletion{
				Name: c.User, Mechanism: int8(c.Mechanism),
			})
			continue
		}
		u := kmsg.AlterUserSCRAMCredentialsRequestUpsertion{
			Name: c.User, Mechanism: int8(c.Mechanism), Iterations: c.Iterations,
			Salt: []byte(c.Salt), SaltedPassword: []byte(c.SaltedPassword),
		}
		setString(&u.UnknownTags, kafka.TagKeys, string(c.Keys))
		req.Upsertions = append(req.Upsertions, u)
	}
	return req
}

func parseAlterCredentialsResponse(sent event.Body, result kmsg.Response) event.Body {
	reply := sent.(*event.AlterCredentials).ErrorReply(event.Failure{}).(*event.AlterCredentialsReply)
	results := result.(*kmsg.AlterUserSCRAMCredentialsResponse).Results
	if len(results) != len(reply.Users) {
		return nil
	}
	for i, r := range results {
		if r.User != reply.Users[i].User {
			return nil
		}
		reply.Users[i].Failure = event.Failure{Code: event.Code(r.ErrorCode), Reason: value(r.ErrorMessage)}
	}
	return reply
}
