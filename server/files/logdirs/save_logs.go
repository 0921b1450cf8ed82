package logdirs

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/quote"
	"github.com/highwater-log/highwater/core/store"
	"github.com/highwater-log/highwater/server/files"
)

// SaveLogs copies logs of a stopped shard to directories of plain segment files, which the broker never deletes, and
// returns their paths. A rename would not do, because parts of a segment can be in the journal's files.
func (s *Set) SaveLogs(shard int, logs []event.TP) (saved []string, _ error) {
	root := s.shards[shard].Path
	all, err := files.ReadStore(root, shardMachine(shard))
	if err != nil {
		return nil, err
	}
	partitions := store.Inspect(all).Partitions
	for _, tp := range logs {
		i, found := slices.BinarySearchFunc(partitions, tp, func(p store.PartitionInspection, tp event.TP) int {
			return p.TP.Compare(tp)
		})
		if !found {
			return saved, fmt.Errorf("cannot read %s in %s: run `highwater log verify %s`", tp, shardName(shard),
				quote.Shell(root))
		}
		p := &partitions[i]
		if p.Start == p.End {
			continue
		}
		to := filepath.Join(root, files.SetAsideName,
			fmt.Sprintf("%s-%d.%d", metadata.IDString(tp.Topic), tp.Partition, p.End))
		if err := saveLog(to, p, all.Segment); err != nil {
			return saved, fmt.Errorf("cannot set aside a replica that the metadata lacks: %w. Free disk space, or "+
				"create the directory %s to let the broker delete the replica", err, to)
		}
		saved = append(saved, to)
	}
	return saved, nil
}

// saveLog creates the directory to, completely or not at all, unless it exists.
func saveLog(to string, p *store.PartitionInspection, read store.ReadFunc) error {
	if exists(to, "") {
		return nil
	}
	partial, parent := to+".partial", filepath.Dir(to)
	if err := errors.Join(os.RemoveAll(partial), os.MkdirAll(partial, 0o750)); err != nil {
		return err
	}
	for i := range p.Segments {
		g := &p.Segments[i]
		if err := saveSegment(filepath.Join(partial, fmt.Sprintf("%020d.log", g.Base)), g, read); err != nil {
			return errors.Join(err, os.RemoveAll(partial))
		}
	}
	if err := files.SyncPath(partial); err != nil {
		return err
	}
	return errors.Join(os.Rename(partial, to), files.SyncPath(parent), files.SyncPath(filepath.Dir(parent)))
}

func saveSegment(path string, g *store.SegmentInspection, read store.ReadFunc) (err error) {
	if g.Written < g.Size {
		return fmt.Errorf("the end of %s is only in the journal", g.File.Path())
	}
	to, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o640)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, to.Sync(), to.Close()) }()
	const pieceBytes = 4 << 20
	for at := int64(0); at < g.Size; at += pieceBytes {
		piece := make([]byte, min(pieceBytes, g.Size-at))
		stored, err := read(g.File, at, int64(len(piece)))
		if err != nil {
			return err
		}
		copy(piece, stored)
		if _, err := g.Retained.Fill(piece, at, read); err != nil {
			return err
		}
		if _, err := to.Write(piece); err != nil {
			return err
		}
	}
	return nil
}
