package logtool

import (
	"errors"
	"fmt"
	"io"
	"os"
	"slices"

	"github.com/highwater-log/highwater/core/broker"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/core/store"
)

// checkAgainstMetadata repeats the broker's startup checks for foreign shards and for a metadata store that is older
// than the shards, and returns the reason if one fails. It returns "" if the metadata log cannot be replayed, which is
// reported separately.
func (o *offline) checkAgainstMetadata() string {
	im := o.replayMetadata()
	if im == nil {
		return ""
	}
	if reason := o.checkShardIDs(im); reason != "" {
		return reason
	}
	for _, s := range o.stores {
		for _, p := range s.Partitions {
			if s.machine == event.MetadataManager || len(p.Epochs) == 0 {
				continue
			}
			found := event.FoundLog{TP: p.TP, Epoch: p.Epochs[len(p.Epochs)-1].Epoch}
			if reason := broker.CheckStaleMetadata(im, int(s.machine.Index), found); reason != "" {
				return reason
			}
		}
	}
	return ""
}

// checkShardIDs compares the shards with the registration in im, the image of the first store. Only after a clean stop
// is that registration certain to list each shard that holds partitions.
func (o *offline) checkShardIDs(im *metadata.Image) string {
	meta := &o.stores[0].Hard
	me := im.Broker(meta.Node)
	if me == nil || len(me.Directories) < 2 || me.Directories[0] != meta.Directory {
		return ""
	}
	for _, s := range o.stores[1:] {
		i, id := int(s.machine.Index), s.Hard.Directory
		switch at := slices.Index(me.Directories, id) - 1; {
		case at == i, !meta.Set.IsZero() && id == store.SetDirectory(meta.Set, i):
		case at >= 0:
			return fmt.Sprintf("shard-%d holds the store of shard-%d: shard directories were swapped. Restore their "+
				"names", i, at)
		case meta.Clean && len(s.Partitions) > 0:
			return fmt.Sprintf("shard-%d belongs to another data directory. Restore this broker's shard-%[1]d "+
				"directory", i)
		}
	}
	return ""
}

// replayMetadata builds the metadata image from the log's segments and then its journal. It returns nil if any part
// cannot be read or applied.
func (o *offline) replayMetadata() *metadata.Image {
	for _, s := range o.stores {
		if s.machine != event.MetadataManager {
			continue
		}
		x := replayer{edit: metadata.New(s.Hard.Cluster).Edit()}
		for _, g := range o.segments {
			if g.store != nil && g.store.File.Store == event.MetadataManager && x.applySegment(g) != nil {
				return nil
			}
		}
		for _, p := range s.Partitions {
			for _, b := range p.Journal {
				if x.applyBatch(b.Batch) != nil {
					return nil
				}
			}
		}
		return x.edit.Image()
	}
	return nil
}

// replayer applies the metadata log from offset 0.
type replayer struct {
	edit  *metadata.Edit
	next  int64
	epoch int32
}

var errGap = errors.New("the metadata log has a gap")

// applyBatch applies b. It checks continuity first, because the image assumes that batches arrive in order.
func (x *replayer) applyBatch(b record.Batch) error {
	if b.BaseOffset() != x.next || b.LeaderEpoch() < x.epoch {
		return errGap
	}
	x.next, x.epoch = b.NextOffset(), b.LeaderEpoch()
	return broker.ApplyBatch(x.edit, b)
}

func (x *replayer) applySegment(s segment) error {
	r, err := openSegment(s)
	if errors.Is(err, os.ErrNotExist) && s.written == 0 {
		return nil // the segment's data is still only in the journal
	}
	if err != nil {
		return err
	}
	for err == nil {
		var b record.Batch
		b, _, err = r.next()
		if err == nil {
			err = x.applyBatch(b)
		}
	}
	if errors.Is(err, io.EOF) {
		err = nil
	}
	return errors.Join(err, r.close())
}
