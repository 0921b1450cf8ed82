package metadata

import (
	"testing"

	"github.com/highwater-log/highwater/core/event"
)

func TestAccount_EndsWithTheLastCredential(t *testing.T) {
	set := func(m event.ScramMechanism, key event.Secret) Record {
		return &CredentialRecord{User: "a", Mechanism: m, StoredKey: key}
	}
	remove := func(m event.ScramMechanism) Record { return &RemoveCredentialRecord{User: "a", Mechanism: m} }
	after := func(im *Image, records ...Record) *Image {
		e := im.Edit()
		for i, r := range records {
			if err := e.Apply(im.Offset()+1+int64(i), 1, r); err != nil {
				t.Fatal(err)
			}
		}
		return e.Image()
	}
	const weak, strong = event.ScramSHA256, event.ScramSHA512
	first := after(New(event.UUID{}), set(weak, "old"), set(strong, "old"))
	for name, c := range map[string]struct {
		records []Record
		kept    bool
	}{
		"new password":          {[]Record{set(weak, "new"), set(strong, "new")}, true},
		"one mechanism deleted": {[]Record{remove(weak)}, true},
		"deleted":               {[]Record{remove(weak), remove(strong)}, false},
		"created again":         {[]Record{remove(weak), remove(strong), set(weak, "old"), set(strong, "old")}, false},
	} {
		im := after(first, c.records...)
		if kept := im.Account("a") == first.Account("a"); kept != c.kept || im.SharesAccounts(first) != c.kept {
			t.Errorf("%s: kept is %t, shared is %t, want %t", name, kept, im.SharesAccounts(first), c.kept)
		}
	}

	// A broker that has missed the deletion gets only a snapshot with the new user.
	load := func(r Record) Account {
		e := New(event.UUID{}).Edit()
		if err := e.ApplySnapshotRecord(r); err != nil {
			t.Fatal(err)
		}
		return e.Image().Account("a")
	}
	if load(set(weak, "old")) == load(set(weak, "new")) {
		t.Error("two snapshots give one account to users with different credentials")
	}
}
