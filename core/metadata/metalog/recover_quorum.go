package metalog

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
)

// maybeRecoverQuorum appends a voter set of this node alone, without the consent of a majority. That is safe only if
// the majority is gone for good. The former voters are added again as they catch up.
func (l *Log) maybeRecoverQuorum(out *event.Buf) {
	epoch, self := l.cfg.RecoveryEpoch, l.cfg.Self
	if epoch <= max(0, l.part.Log().LastEpoch(), l.base.Epoch) || l.logDamaged() {
		return
	}
	former := slices.Clone(l.RejoiningVoters())
	for _, v := range l.Voters() {
		former = append(former, v.Node)
	}
	l.store.EpochStart(l.part, epoch, l.End(), out)
	l.append(votersBatch(l.End(), epoch, l.wall, votersRecord{
		voters:    []event.Voter{{VoterID: self, Address: addressIn(l.cfg.Configured, self.Node)}},
		rejoining: slices.DeleteFunc(former, func(n event.NodeID) bool { return n == self.Node }),
	}), out)
}
