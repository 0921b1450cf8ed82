package router

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
)

func (rt *Router) describeCredentials(req *event.DescribeCredentials) *event.DescribeCredentialsReply {
	users := slices.Sorted(slices.Values(req.Users))
	if len(users) == 0 {
		for c := range rt.image.Credentials() {
			users = append(users, c.User)
		}
		users = slices.Compact(users)
	}
	reply := &event.DescribeCredentialsReply{}
	for i, user := range users {
		u := event.UserCredentials{UserResult: event.UserResult{User: user}}
		if i > 0 && user == users[i-1] {
			u.Code, u.Reason = event.CodeDuplicateResource, "The user is named twice."
			reply.Users[len(reply.Users)-1] = u
			continue
		}
		for m := event.ScramSHA256; m <= event.ScramSHA512; m++ {
			if c := rt.image.Credential(user, m); c != nil {
				info := event.CredentialInfo{Mechanism: m, Iterations: c.Iterations}
				if req.Export {
					info.Salt, info.Keys = c.Salt, c.StoredKey+c.ServerKey
				}
				u.Credentials = append(u.Credentials, info)
			}
		}
		if u.Credentials == nil {
			u.Code, u.Reason = event.CodeResourceNotFound, "The user does not exist."
		}
		reply.Users = append(reply.Users, u)
	}
	return reply
}
