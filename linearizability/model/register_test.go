package model

import (
	"testing"

	"pgregory.net/rapid"
)

func TestRegisterLinearizable_AgreesWithTheFullSearch(t *testing.T) {
	op := rapid.Custom(func(t *rapid.T) RegisterOp {
		op := RegisterOp{Write: rapid.Bool().Draw(t, "write"), Invoke: rapid.Uint64Range(1, 20).Draw(t, "invoke")}
		op.Return = op.Invoke + rapid.Uint64Range(1, 3).Draw(t, "duration")
		op.Value = rapid.Int64Range(-1, 1).Draw(t, "value")
		if op.Write && rapid.Bool().Draw(t, "unknown") {
			op.Value, op.Return = rapid.Int64Range(0, 9).Draw(t, "unanswered value"), 0
		}
		if op.Write {
			op.Expires = rapid.Uint64Range(0, 25).Draw(t, "expires")
		}
		return op
	})
	rapid.Check(t, func(t *rapid.T) {
		ops := rapid.SliceOfN(op, 4, 10).Draw(t, "ops")
		if got, want := RegisterLinearizable(ops), searchRegister(ops); got != want {
			t.Fatalf("got %t, want %t", got, want)
		}
	})
}

func TestRegisterLinearizable_SearchesFewUnansweredWrites(t *testing.T) {
	ops := []RegisterOp{{Write: true, Value: 0, Invoke: 1, Return: 2}, {Value: -1, Invoke: 100, Return: 101}}
	for i := range uint64(50) {
		ops = append(ops, RegisterOp{Write: true, Value: int64(1 + i), Invoke: 3 + i, Expires: 60})
	}
	if kept := withoutNeedlessWrites(ops); len(kept) != 3 || !searchRegister(kept) {
		t.Errorf("kept %+v, want the write that has expired as well as the answered operations", kept)
	}
}
