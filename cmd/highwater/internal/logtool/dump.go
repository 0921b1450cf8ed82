package logtool

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/spf13/cobra"

	"github.com/highwater-log/highwater/cmd/highwater/internal/cli"
	"github.com/highwater-log/highwater/core/record"
)

// NewCommand returns the `log` command.
func NewCommand() *cobra.Command {
	return cli.Group("log", "Inspect the data files of a stopped broker", newLogDump(), newLogVerify())
}

// batchInfo describes one record batch on disk.
type batchInfo struct {
	File         string `json:"file"`
	Partition    string `json:"partition,omitempty"` // journal batches only
	Frame        uint64 `json:"frame,omitempty"`     // journal frame sequence number
	Position     int64  `json:"position"`            // byte position in the segment file
	BaseOffset   int64  `json:"base_offset"`
	LastOffset   int64  `json:"last_offset"`
	Records      int32  `json:"records"`
	LeaderEpoch  int32  `json:"leader_epoch"`
	ProducerID   int64  `json:"producer_id"`
	Epoch        int16  `json:"producer_epoch"`
	BaseSequence int32  `json:"base_sequence"`
	MaxTimestamp int64  `json:"max_timestamp_ms"`
	Codec        string `json:"codec,omitempty"`
	Control      bool   `json:"control,omitempty"`
	Deleted      bool   `json:"deleted,omitempty"` // below the log start offset
	Bytes        int    `json:"bytes"`
}

func newLogDump() *cobra.Command {
	var out cli.Output
	cmd := &cobra.Command{
		Use:   "dump DIR|FILE.log",
		Short: "Print the record batches in a data directory, partition directory or segment file",
		Example: `  highwater log dump ./highwater-data
  highwater log dump 00000000000000000000.log --output json`,
		Args: cli.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			found, err := readOffline(args[0])
			if err != nil {
				return err
			}
			d := dumper{w: bufio.NewWriter(cmd.OutOrStdout()), json: out.JSON()}
			for _, s := range found.segments {
				if err := d.dumpSegment(s); err != nil {
					return errors.Join(cli.WithCode(cli.ExitFinding, "%s: %w", s.path, err), d.w.Flush())
				}
			}
			for _, st := range found.stores {
				if err := d.dumpJournal(st); err != nil {
					return err
				}
			}
			return d.w.Flush()
		},
	}
	out.AddOutputFlag(cmd)
	return cmd
}

// dumper prints batches.
type dumper struct {
	w    *bufio.Writer
	json bool
}

func (d *dumper) printTitle(format string, args ...any) error {
	if d.json {
		return nil
	}
	_, err := fmt.Fprintf(d.w, format+"\n", args...)
	return err
}

func (d *dumper) printBatch(report batchInfo) error {
	if d.json {
		return json.NewEncoder(d.w).Encode(report)
	}
	_, err := fmt.Fprintln(d.w, report)
	return err
}

func (d *dumper) dumpSegment(s segment) error {
	r, err := openSegment(s)
	if errors.Is(err, os.ErrNotExist) && s.written == 0 {
		return nil // the segment's data is still only in the journal
	}
	if err != nil {
		return err
	}
	err = d.printTitle("%s", s.path)
	for err == nil {
		var b record.Batch
		var position int64
		b, position, err = r.next()
		if err == nil {
			report := describeBatch(b, position)
			report.File, report.Deleted = s.path, b.NextOffset() <= s.start
			err = d.printBatch(report)
		}
	}
	bad, isDamage := errors.AsType[*damageError](err)
	if errors.Is(err, io.EOF) || s.open && errors.Is(err, errPartialBatch) ||
		s.open && isDamage && r.isUnwrittenAfter(bad.position, baseOffset(s.path)) {
		err = nil
	}
	return errors.Join(err, r.close())
}

// dumpJournal prints the batches that exist only in the store's journal.
func (d *dumper) dumpJournal(s offlineStore) error {
	for _, p := range s.Partitions {
		if len(p.Journal) == 0 {
			continue
		}
		if err := d.printTitle("%s/journal: %s", s.machine, p.TP); err != nil {
			return err
		}
		for _, b := range p.Journal {
			report := batchInfo{
				File: s.machine.String() + "/journal", Partition: p.TP.String(), Frame: b.Seq, Position: b.Pos,
				BaseOffset: b.Base, LastOffset: b.Next - 1, Records: b.Records, LeaderEpoch: b.Epoch, ProducerID: -1,
				Bytes:   b.Bytes,
				Deleted: b.Next <= p.Start,
			}
			if err := d.printBatch(report); err != nil {
				return err
			}
		}
	}
	return nil
}

func describeBatch(b record.Batch, position int64) batchInfo {
	codecs := []string{"none", "gzip", "snappy", "lz4", "zstd"}
	codec := "unknown"
	if c := int(b.Codec()); c < len(codecs) {
		codec = codecs[c]
	}
	return batchInfo{
		Position: position, BaseOffset: b.BaseOffset(), LastOffset: b.NextOffset() - 1, Records: b.Count(),
		LeaderEpoch: b.LeaderEpoch(), ProducerID: b.ProducerID(), Epoch: b.ProducerEpoch(),
		BaseSequence: b.BaseSequence(), MaxTimestamp: b.MaxTimestamp(), Codec: codec, Control: b.Control(),
		Bytes: len(b),
	}
}

// String renders f on one line.
func (f batchInfo) String() string {
	text := fmt.Sprintf("  %10d  offsets %d..%d  records %d  epoch %d  %s  %d bytes",
		f.Position, f.BaseOffset, f.LastOffset, f.Records, f.LeaderEpoch, f.Codec, f.Bytes)
	if f.ProducerID >= 0 {
		text += fmt.Sprintf("  producer %d/%d from %d", f.ProducerID, f.Epoch, f.BaseSequence)
	}
	if f.Control {
		text += "  control"
	}
	if f.Deleted {
		text += "  deleted"
	}
	return text
}
