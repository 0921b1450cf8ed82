package external

import (
	"testing"

	"github.com/highwater-log/highwater/core/shard"
	"github.com/highwater-log/highwater/core/store"
	"github.com/highwater-log/highwater/linearizability/property"
)

// The running checksum of a segment that could not be read to its end covers only part of it.
func TestReplicaChecker_SkipsChecksumsOfDamagedSegments(t *testing.T) {
	for want, damage := range map[property.Name][]store.Damage{property.ReplicaAgreement: nil, "": {{From: 5, To: 6,
		Kept: true}}} {
		r := &Replicas{marks: map[mark]committedMark{}}
		r.checkPassedMarks(&view{hw: 7}, &shard.ReplicaView{Log: newLog(1, 2, 3, 4, 5, 6, 7)}, 0)
		held := &shard.ReplicaView{Log: newLog(1, 2, 3, 4, 5, 9, 7), Damage: damage}
		if got := r.checkPassedMarks(&view{hw: 7}, held, 0); got.Property != want {
			t.Errorf("damage %v: got %+v, want %q", damage, got, want)
		}
	}
}
