package main

import (
	"errors"
	"io"
	"os"

	"github.com/highwater-log/highwater/core/broker"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/record"
)

// olderHome says why home is an older copy of itself, as a start does that has replayed the metadata log and heard from the shards: "" if
// it does not look like one, or if its log cannot be replayed. Why not is a finding of its own.
func (o *offline) olderHome() string {
	im := o.metadata()
	if im == nil {
		return ""
	}
	for _, s := range o.stores {
		for _, p := range s.Partitions {
			if s.machine == event.MetadataManager || len(p.Epochs) == 0 {
				continue
			}
			found := event.FoundLog{TP: p.TP, Epoch: p.Epochs[len(p.Epochs)-1].Epoch}
			if reason := broker.OlderHome(im, int(s.machine.Index), found); reason != "" {
				return reason
			}
		}
	}
	return ""
}

// metadata is what the metadata log says: its segments, and behind them its journal. nil if a part cannot be read or applied.
func (o *offline) metadata() *metadata.Image {
	for _, s := range o.stores {
		if s.machine != event.MetadataManager {
			continue
		}
		x := replay{edit: metadata.New(s.Hard.Cluster).Edit()}
		for _, g := range o.segments {
			if g.store != nil && g.store.File.Store == event.MetadataManager && x.segment(g) != nil {
				return nil
			}
		}
		for _, p := range s.Partitions {
			for _, b := range p.Journal {
				if x.batch(b.Batch) != nil {
					return nil
				}
			}
		}
		return x.edit.Image()
	}
	return nil
}

// replay applies the metadata log from its beginning.
type replay struct {
	edit  *metadata.Edit
	next  int64
	epoch int32
}

var errGap = errors.New("the metadata log has a gap")

// batch applies b. Where the files do not go on, it must not: an image takes what a broker gives it for granted.
func (x *replay) batch(b record.Batch) error {
	if b.BaseOffset() != x.next || b.LeaderEpoch() < x.epoch {
		return errGap
	}
	x.next, x.epoch = b.NextOffset(), b.LeaderEpoch()
	return broker.ApplyBatch(x.edit, b)
}

func (x *replay) segment(s segment) error {
	r, err := openSegment(s)
	if errors.Is(err, os.ErrNotExist) && s.written == 0 {
		return nil // the journal holds all of it
	}
	if err != nil {
		return err
	}
	for err == nil {
		var b record.Batch
		if b, _, err = r.next(); err == nil {
			err = x.batch(b)
		}
	}
	if errors.Is(err, io.EOF) {
		err = nil
	}
	return errors.Join(err, r.close())
}
