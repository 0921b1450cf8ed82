package registry

import (
	"encoding/json"
	"fmt"
	"testing"

	"github.com/highwater-log/highwater/server/schema"
)

// Commit dbf40078 wrote entries in this form. It stored any object as metadata, and its GUIDs are not derived ones.
func TestState_ReadsEarlierEntries(t *testing.T) {
	const owned = `"metadata":{"properties":{"owner":1},"tags":"invalid"},"ruleSet":{"domainRules":[{"name":"r"}]}`
	plain, _ := schema.Compile(schema.Definition{Text: `"int"`}, nil)
	st, guids := newState(), []schema.GUID{plain.GUID, {7}}
	for offset, r := range [][2]string{
		{`"kind":"schema","id":1`, `{"schema":"\"int\"","guid":"` + guids[0].String() + `"}`},
		{`"kind":"schema","id":2`, `{"schema":"\"int\"",` + owned + `,"guid":"` + guids[1].String() + `"}`},
		{`"kind":"lastId"`, `2`},
		{`"kind":"subject"`, `{"config":{"compatibilityLevel":"FULL","normalize":true,"validateNewSchemas":false}}`},
	} {
		key := fmt.Sprintf(`{%s,"offset":%d,"write":"w"}`, r[0], offset)
		if _, err := st.apply(int64(offset), []byte(key), []byte(r[1])); err != nil {
			t.Fatal(err)
		}
	}
	const settings = `{"compatibilityLevel":"FULL","normalize":true,"validateNewSchemas":false}`
	if got := st.settings("s").String(); got != settings {
		t.Errorf("got the settings %s", got)
	}
	g := &Registry{ctx: t.Context(), workspace: schema.NewWorkspace(1<<20, nil, nil)}
	for i, contract := range []string{
		`{}`, `{"metadata":{"properties":{"owner":"1"}},"ruleSet":{"domainRules":[{"name":"r"}]}}`, `{"metadata":{}}`,
	} {
		a := addition{Version: schema.Version{Subject: "s"}, compiled: plain, registry: g, st: st}
		if err := json.Unmarshal([]byte(contract), &a.Contract); err != nil {
			t.Fatal(err)
		}
		a.identify()
		if a.ID != int32(i+1) || i < len(guids) && (a.GUID != guids[i] || len(st.find(guidTerm(a.GUID))) != 1) {
			t.Errorf("%s: got ID %d and GUID %s", contract, a.ID, a.GUID)
		}
	}
}
