package logtool

import (
	"errors"
	"io"
	"os"

	"github.com/highwater-log/highwater/core/broker"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/record"
)

// checkStaleMetadata repeats the broker's startup check for a metadata store that is older than the shards, and
// returns the reason if it is. It returns "" if the metadata log cannot be replayed, which is reported separately.
func (o *offline) checkStaleMetadata() string {
	im := o.replayMetadata()
	if im == nil {
		return ""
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
