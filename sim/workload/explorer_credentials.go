package workload

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/sim/fault"
)

// credentials describes, sets or deletes SCRAM credentials. Most requests name the same one, so that they interact.
func (e *explorer) credentials() experiment {
	user, mechanism := fault.Pick(e.Seq, "alice", "alice", "alice", "bob"), fault.Pick[int8](e.Seq, 1, 1, 1, 2)
	set := kmsg.AlterUserSCRAMCredentialsRequestUpsertion{
		Name: user, Mechanism: mechanism, Iterations: fault.Pick[int32](e.Seq, 4096, 16384),
		Salt: []byte{byte(e.Below(256))}, SaltedPassword: []byte{byte(e.Below(256))},
	}
	req, want := &kmsg.AlterUserSCRAMCredentialsRequest{}, codes(event.CodeNone)
	req.Upsertions = append(req.Upsertions, set)
	switch e.Below(12) {
	case 0, 1:
		users := []kmsg.DescribeUserSCRAMCredentialsRequestUser{{Name: user}, {Name: "bob"}}
		return experiment{req: &kmsg.DescribeUserSCRAMCredentialsRequest{Users: users[:e.Below(3)]}}
	case 2, 3, 4:
		req.Deletions = []kmsg.AlterUserSCRAMCredentialsRequestDeletion{{Name: user, Mechanism: mechanism}}
		req.Upsertions, want = nil, append(want, event.CodeResourceNotFound)
	case 5:
		set.Mechanism, set.Iterations = 3-mechanism, fault.Pick[int32](e.Seq, 4095, 16385)
		req.Upsertions, want = append(req.Upsertions, set), codes(event.CodeUnacceptableCredential)
	case 6:
		req.Upsertions, want = append(req.Upsertions, set), codes(event.CodeDuplicateResource)
	}
	return experiment{req: req, want: want, outcome: func(r kmsg.Response) int16 {
		return r.(*kmsg.AlterUserSCRAMCredentialsResponse).Results[0].ErrorCode
	}}
}
