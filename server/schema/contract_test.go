package schema

import (
	"encoding/json"
	"strings"
	"testing"
)

// The digest was computed separately, over the fields in the order of Schema.updateHash in Confluent's registry 8.5.
func TestDerivedGUID(t *testing.T) {
	const text = `{"schema":"\"E\"","references":[{"name":"E","subject":"e","version":3}],
		"metadata":{"tags":{"f":["B","A"]},"properties":{"b":"2","a":1},"sensitive":["a"]},
		"ruleSet":{"enableAt":"CLIENT","domainRules":[{"name":"d","doc":"doc","kind":"CONDITION","type":"CEL",
			"tags":["PII"],"params":{"k":"v"},"expr":"y","onSuccess":"NONE","onFailure":"DLQ","disabled":true}],
			"migrationRules":[{"name":"m","mode":"UPGRADE","type":"JSONATA","expr":"x"}]}}`
	var d Definition
	err := json.Unmarshal([]byte(text), &d)
	if got, want := d.DerivedGUID().String(), "496580be-9992-4422-ae46-1c297ab84fd1"; err != nil || got != want {
		t.Errorf("got %s, %v, want %s", got, err, want)
	}
}

func TestRuleSet_LimitsANameInCharacters(t *testing.T) {
	for length, valid := range map[int]bool{256: true, 257: false} {
		var s RuleSet
		text := `{"domainRules":[{"name":"` + strings.Repeat("é", length) +
			`","kind":"CONDITION","mode":"WRITE","type":"CEL"}]}`
		if err := json.Unmarshal([]byte(text), &s); err != nil {
			t.Fatal(err)
		}
		if err := s.Check(); (err == nil) != valid {
			t.Errorf("%d characters: %v", length, err)
		}
	}
}
