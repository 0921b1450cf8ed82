package reference

import (
	"maps"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/linearizability/property"
)

// checkCredentialChanges checks that each result was true of an image committed while the request was in progress.
func (m *Model) checkCredentialChanges(q *request, req *event.AlterCredentials, reply *event.AlterCredentialsReply) {
	for i, changes := range req.ByUser() {
		m.cl.Count(property.Credentials)
		got := reply.Users[i]
		holds := func(im *metadata.Image) bool {
			return !slices.ContainsFunc(changes, func(c event.CredentialChange) bool {
				stored := im.Credential(c.User, c.Mechanism)
				if c.Delete || stored == nil {
					return c.Delete != (stored == nil)
				}
				want := metadata.NewCredential(&c)
				want.DecoyKey = im.DecoyKey()
				return *stored != *want || stored.DecoyKey == ""
			})
		}
		if (got.Code == event.CodeNone || got.Code == event.CodeResourceNotFound) &&
			!slices.ContainsFunc(m.images[q.latest:], holds) {
			m.failf(property.Credentials, "credential changes %+v got %+v, which matches no metadata from offset %d on",
				changes, got, m.images[q.latest].Offset())
		}
	}
}

// checkCredentials compares a description with the router's image.
func (m *Model) checkCredentials(req *event.DescribeCredentials, reply *event.DescribeCredentialsReply) {
	type description struct {
		code       event.Code
		iterations [3]int32 // by mechanism
	}
	got, want := map[string]description{}, map[string]description{}
	for i, user := range req.Users {
		want[user] = (description{code: event.CodeResourceNotFound})
		if slices.Index(req.Users, user) < i {
			want[user] = description{code: event.CodeDuplicateResource}
		}
	}
	for c := range m.routerImage().Credentials() {
		if d, named := want[c.User]; len(req.Users) == 0 || named && d.code != event.CodeDuplicateResource {
			d.code, d.iterations[c.Mechanism] = event.CodeNone, c.Iterations
			want[c.User] = d
		}
	}
	for _, u := range reply.Users {
		d := description{code: u.Code}
		for _, c := range u.Credentials {
			d.iterations[c.Mechanism] = c.Iterations
		}
		got[u.User] = d
	}
	if len(reply.Users) != len(want) || !maps.Equal(got, want) {
		m.failf(property.Credentials, "the credentials of %q were described as %+v, expected %+v", req.Users,
			reply.Users, want)
	}
}

// checkSameCredentials compares a broker's image with the committed one, without relying on the snapshot code.
func (m *Model) checkSameCredentials(got, want *metadata.Image) {
	a, b := slices.Collect(got.Credentials()), slices.Collect(want.Credentials())
	if !slices.EqualFunc(a, b, func(x, y *metadata.CredentialRecord) bool { return *x == *y }) {
		m.failf(property.Credentials, "its %d credentials at offset %d differ from the %d committed", len(a),
			got.Offset(), len(b))
	}
}
