package check

import (
	"fmt"
	"slices"

	"github.com/highwater-log/highwater/linearizability/model"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/workload"
)

// checkGroups checks what the members saw of each group and partition (O50 to O52).
func checkGroups(all []workload.GroupOp) violation {
	for _, group := range workload.Groups() {
		for p := range int32(fault.GroupPartitions) {
			ops := slices.DeleteFunc(slices.Clone(all), func(op workload.GroupOp) bool {
				return op.Group != group || op.Partition != p || op.Rejected
			})
			if v := checkGroupPartition(ops); v != (violation{}) {
				return v
			}
		}
	}
	return violation{}
}

func checkGroupPartition(ops []workload.GroupOp) violation {
	var register []model.RegisterOp
	for _, a := range ops {
		if a.Do != workload.DoHeartbeat {
			register = append(register, model.RegisterOp{
				Write: a.Do == workload.DoCommit, Value: a.Offset, Invoke: a.Invoke, Return: a.Return,
			})
			continue
		}
		for _, b := range ops {
			switch {
			case b.Member == a.Member:
			case b.Do == workload.DoHeartbeat && b.Generation == a.Generation:
				return violation{"O50", fmt.Sprintf("a partition has two owners in one generation: %+v and %+v", a, b)}
			case b.Do == workload.DoCommit && b.Return != 0 && b.Invoke > a.Return && b.Generation < a.Generation:
				return violation{"O51", fmt.Sprintf("stale commit %+v was accepted after assignment %+v", b, a)}
			}
		}
	}
	if !model.RegisterLinearizable(register) {
		return violation{"O52", fmt.Sprintf("offsets of group %s, partition %d are not linearizable: %v",
			ops[0].Group, ops[0].Partition, register)}
	}
	return violation{}
}
