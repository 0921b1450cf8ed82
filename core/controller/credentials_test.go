package controller

import (
	"slices"
	"strings"
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

func TestAlterCredentials_IsAtomicPerUserAndFitsOneBatch(t *testing.T) {
	set := func(user string, m event.ScramMechanism, iterations int32) event.CredentialChange {
		return event.CredentialChange{User: user, Mechanism: m, Iterations: iterations, Salt: "s", SaltedPassword: "p"}
	}
	c := New(Config{MaxBytes: 340, Rand: &fixedRand{1, 2}})
	records, reply := c.AlterCredentials(metadata.New(event.UUID{1}), &event.AlterCredentials{
		Changes: []event.CredentialChange{
			set("", 1, 4096), set("a", 1, 4096), set("a", 2, 4095), set("b", 1, 16385), set("c", 3, 4096),
			set("d", 1, 4096), set("d", 1, 4096), {User: "e", Mechanism: 1, Delete: true},
			set(strings.Repeat("f", 1025), 1, 4096), set("g", 1, 4096), set("g", 2, 16384), set("h", 1, 4096),
		},
	})
	var got []event.Code
	for _, u := range reply.Users {
		got = append(got, u.Code)
	}
	if want := []event.Code{93, 93, 93, 33, 92, 91, 93, 0, 44}; !slices.Equal(got, want) || len(records) != 2 {
		t.Errorf("got codes %d and %d records, want %d and 2", got, len(records), want)
	}
}

func TestDecoyKey_IsRandomAndOutlivesTheFirstUser(t *testing.T) {
	c := New(Config{MaxBytes: 1000, Rand: &fixedRand{1, 2, 3, 4},
		FirstUser: []metadata.Record{&metadata.CredentialRecord{User: "admin", Mechanism: 1}}})
	replaceAdmin := func(im *metadata.Image) event.Secret {
		records, _ := c.AlterCredentials(im, &event.AlterCredentials{Changes: []event.CredentialChange{
			{User: "admin", Mechanism: 1, Delete: true},
			{User: "bob", Mechanism: 1, Iterations: 4096, SaltedPassword: "p"},
		}})
		return Draft(im, records).DecoyKey()
	}
	empty := metadata.New(event.UUID{1})
	im := Draft(empty, c.bootstrapRecords(empty, 1))
	first, later, other := im.DecoyKey(), replaceAdmin(im), replaceAdmin(empty)
	if len(first) != 16 || later != first || len(other) != 16 || other == first {
		t.Errorf("got %x, then %x, and %x in another cluster", string(first), string(later), string(other))
	}
}

func TestAlterCredentials_DeletedFirstUserDoesNotReturn(t *testing.T) {
	admin := []metadata.Record{&metadata.CredentialRecord{User: "admin", Mechanism: 1}}
	im := Draft(metadata.New(event.UUID{1}), admin)
	for want, first := range map[event.Code][]metadata.Record{event.CodeNone: nil, event.CodePolicyViolation: admin} {
		c := New(Config{MaxBytes: 1000, Rand: &fixedRand{1, 2, 3, 4}, FirstUser: first})
		records, reply := c.AlterCredentials(im, &event.AlterCredentials{
			Changes: []event.CredentialChange{{User: "admin", Mechanism: 1, Delete: true}},
		})
		after := Draft(im, records)
		deleted := Draft(after, c.bootstrapRecords(after, 1)).CredentialCount() == 0
		if got := reply.Users[0].Code; got != want || deleted != (got == event.CodeNone) {
			t.Errorf("got %v, want %v; after a registration, the user is gone: %t", got, want, deleted)
		}
	}
}
