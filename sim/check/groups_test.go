package check

import (
	"math"
	"testing"

	"github.com/highwater-log/highwater/linearizability/model"
)

func TestFindFirstViolation_ReturnsTheFirstWrongRead(t *testing.T) {
	ops := []model.RegisterOp{
		{Value: -1, Invoke: 20, Return: 21},
		{Write: true, Value: 1, Invoke: 1, Return: 9},
		{Value: 1, Invoke: 2, Return: 3}, // The write is in progress.
		{Value: -1, Invoke: 10, Return: 11},
	}
	if got := findFirstViolation(ops); got != 11 {
		t.Errorf("got the time %d, want 11", got)
	}
	if got := findFirstViolation(ops[1:3]); got != math.MaxUint64 {
		t.Errorf("got the time %d for linearizable operations, want the largest", got)
	}
}
