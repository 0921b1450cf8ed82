package logdirs

import (
	"errors"
	"fmt"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/store"
	"github.com/highwater-log/highwater/server/files"
)

// The file that requests a quorum recovery. It names the store, so that it cannot apply to an empty successor.
const (
	recoveryName   = "recover-quorum"
	recoveryFormat = "directory=%s\nepoch=%d\n"
)

// recoveryEpochGap puts the recovered quorum beyond the epochs that the lost voters can have reached.
const recoveryEpochGap = 100_000

// MetadataPosition is how far a broker's metadata log goes. Logs are compared by Epoch, then by End.
type MetadataPosition struct {
	Cluster string       `json:"cluster_id"`
	Node    event.NodeID `json:"node_id"`
	Epoch   int32        `json:"epoch"`
	End     int64        `json:"end_offset"`
	Forced  bool         `json:"forced"` // the broker becomes the only voter when it starts
}

// RecoverQuorum reads the metadata log in the data directory of a stopped broker. If force is set, it also makes that
// broker the only voter from its next start.
func RecoverQuorum(root string, force bool) (at MetadataPosition, err error) {
	unlock, err := files.Lock(root)
	if err != nil {
		return at, fmt.Errorf("expected the data directory of a stopped broker: %w", err)
	}
	defer func() { err = errors.Join(err, unlock()) }()
	all, err := files.ReadStore(root, event.MetadataManager)
	if err != nil {
		return at, err
	}
	in := store.Inspect(all)
	if len(in.Findings) > 0 && len(all.Hard) > 0 {
		return at, fmt.Errorf("the metadata log in %s is damaged, so choose another broker: %s",
			root, in.Findings[0].Text)
	}
	if len(in.Hard.BootstrapVoters) == 0 || len(in.Hard.ShardIncarnations) == 0 {
		return at, fmt.Errorf("%s has no complete metadata log of a cluster. Name the directory that contains home/, "+
			"or choose another broker", root)
	}
	at = logPosition(in)
	if force {
		text := fmt.Sprintf(recoveryFormat, in.Hard.Directory, max(in.Hard.Term, at.Epoch)+recoveryEpochGap)
		err = writeMarker(root, recoveryName, text)
	}
	at.Forced = exists(root, recoveryName)
	return at, err
}

func logPosition(in *store.Inspection) MetadataPosition {
	at := MetadataPosition{Cluster: metadata.IDString(in.Hard.Cluster), Node: in.Hard.Node}
	for i := range in.Partitions { // the log, then its snapshots, each of which starts where its coverage ends
		p := &in.Partitions[i]
		if p.TP == metadata.LogTP() {
			at.End = p.End
		}
		if n := len(p.Epochs); n > 0 && p.Start <= at.End {
			at.Epoch = max(at.Epoch, p.Epochs[n-1].Epoch)
		}
	}
	return at
}

// RecoveryEpoch returns the value for broker.Config.RecoveryEpoch.
func (s *Set) RecoveryEpoch() (epoch int32) {
	var id string
	if !readMarker(s.home.Path, recoveryName, recoveryFormat, &id, &epoch) || id != s.hard.Directory.String() {
		return 0
	}
	return epoch
}
