package model

import (
	"strings"
	"testing"
)

func TestExplainRegister_NamesTheFirstStaleRead(t *testing.T) {
	got := ExplainRegister([]RegisterOp{
		{Value: 5, Invoke: 50, Return: 51},
		{Write: true, Value: 5, Invoke: 10, Return: 11},
		{Value: 5, Invoke: 20, Return: 21},
		{Write: true, Value: 7, Invoke: 30, Return: 31},
		{Value: 5, Invoke: 40, Return: 41},
	})
	if want := "offset 5 (events 40-41) after a write of offset 7 (events 30-31)"; !strings.Contains(got, want) {
		t.Errorf("got %q, want it to contain %q", got, want)
	}
}
