package logtool

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/highwater-log/highwater/cmd/highwater/internal/cli"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/core/store"
	"github.com/highwater-log/highwater/net/kafka"
)

// VerifyReport is the output of `log verify`.
type VerifyReport struct {
	Segments int       `json:"segments"`
	Journal  int64     `json:"journal_batches"` // batches found only in the journal; included in Batches
	Batches  int64     `json:"batches"`
	Records  int64     `json:"records"`
	Bytes    int64     `json:"bytes"`
	Notes    []Finding `json:"notes"`    // anomalies that are expected after a crash
	Findings []Finding `json:"findings"` // damage
}

// Finding describes an anomaly in one file.
type Finding struct {
	File     string `json:"file"`
	Position *int64 `json:"position,omitempty"` // byte position, if applicable
	Message  string `json:"message"`
}

func findingAt(file string, position int64, reason error) Finding {
	d := damageError{position, reason}
	return Finding{File: file, Position: &position, Message: d.Error()}
}

func newLogVerify() *cobra.Command {
	var out cli.Output
	cmd := &cobra.Command{
		Use:   "verify DIR|FILE.log",
		Short: "Verify a stopped broker's directory IDs, checkpoints, journals and records",
		Long: `Run the broker's startup checks on a data directory, then verify every record and index of every
segment. A shard or metadata directory that is missing, swapped or restored from an older copy also
counts as damage. No file is modified. The exit code is 10 if damage is found.

The argument may also be a partition directory or a single segment file. The journal is then not
replayed, so a partial batch at the end of the last segment is reported as a note, not as damage.
Leave such files in their data directory: some of their records may be in retained journal chunks.`,
		Args: cli.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			found, err := readOffline(args[0])
			if err != nil {
				return err
			}
			v := verifier{
				codec: kafka.NewRecompressor().Codec, report: VerifyReport{Notes: []Finding{}, Findings: []Finding{}},
			}
			if reason := cmp.Or(found.mismatch, found.checkAgainstMetadata()); reason != "" {
				v.report.Findings = append(v.report.Findings, Finding{File: found.root, Message: reason})
			}
			for _, s := range found.stores {
				v.addStore(s)
			}
			for _, s := range found.segments {
				if err := v.verifySegment(s); err != nil {
					return err
				}
			}
			err = out.Print(cmd.OutOrStdout(), v.report, func(w io.Writer) { printVerifyReport(w, v.report) })
			if err != nil {
				return err
			}
			if n := len(v.report.Findings); n > 0 {
				return cli.WithCode(cli.ExitFinding, "%d finding(s)", n)
			}
			return nil
		},
	}
	out.AddOutputFlag(cmd)
	return cmd
}

// verifier checks segments in the order that readOffline returns them.
type verifier struct {
	codec  *kafka.Codec
	report VerifyReport

	dir   string // directory of the previous segment
	next  int64  // expected next offset; -1 accepts any
	epoch int32  // lowest acceptable leader epoch
}

// addStore adds the results of inspecting a store's hard state, checkpoints and journal.
func (v *verifier) addStore(s offlineStore) {
	for _, f := range s.Findings {
		v.report.Findings = append(v.report.Findings, findingAt(f.File.String(), f.Pos, errors.New(f.Text)))
	}
	for _, f := range s.Notes {
		v.report.Notes = append(v.report.Notes, findingAt(f.File.String(), f.Pos, errors.New(f.Text)))
	}
	if s.Torn {
		v.report.Notes = append(v.report.Notes, Finding{
			File: s.machine.String() + "/journal", Message: "a torn tail that was never acknowledged",
		})
	}
	for _, p := range s.Partitions {
		for _, d := range p.Damage {
			v.report.Findings = append(v.report.Findings, Finding{
				File: p.TP.String(), Message: fmt.Sprintf("offsets %d..%d: %s", d.From, d.To-1, d.Reason),
			})
		}
		for _, b := range p.Journal {
			v.report.Journal++
			v.report.Batches++
			v.report.Records += int64(b.Records)
			v.report.Bytes += int64(b.Bytes)
		}
	}
}

// verifySegment checks one file and adds any damage to the report. An error means that the file could not be read.
func (v *verifier) verifySegment(s segment) error {
	r, err := openSegment(s)
	switch {
	case errors.Is(err, os.ErrNotExist) && s.written == 0:
		return nil // the segment's data is still only in the journal
	case errors.Is(err, os.ErrNotExist) && s.written > 0:
		v.addFinding(s, 0, errors.New("the file is missing"))
		return nil
	case err != nil:
		return err
	}
	v.report.Segments++
	index, err := v.readIndex(s)
	if err != nil {
		return errors.Join(err, r.close())
	}
	if s.dir != v.dir {
		v.dir, v.next, v.epoch = s.dir, -1, 0
	}
	base := baseOffset(s.path)
	for {
		b, position, err := r.next()
		var bad *damageError
		switch {
		case errors.Is(err, io.EOF):
			return r.close()
		case s.open && errors.Is(err, errPartialBatch):
			v.report.Notes = append(v.report.Notes, Finding{File: s.path, Message: err.Error()})
			return r.close()
		case s.open && err == nil && b.BaseOffset() < min(base, v.next),
			s.open && errors.As(err, &bad) && r.isUnwrittenAfter(position, base):
			v.report.Notes = append(v.report.Notes, findingAt(s.path, position, errUnwrittenEnd))
			return r.close()
		case errors.As(err, &bad):
			v.addFinding(s, position, bad.reason)
			v.next = -1 // batch boundaries after the damage are unknown
			return r.close()
		case err != nil:
			return errors.Join(err, r.close())
		}
		if err := v.verifyBatch(b); err != nil {
			v.addFinding(s, position, err)
		}
		if err := index.Batch(b, position); err != nil {
			v.addFinding(s, position, err)
		}
		v.report.Batches++
		v.report.Records += int64(b.Count())
		v.report.Bytes += int64(len(b))
		v.next, v.epoch = b.NextOffset(), max(v.epoch, b.LeaderEpoch())
	}
}

// readIndex reads the index of s, if recovery would use it. A bad index is only a note, because recovery does not
// need it.
func (v *verifier) readIndex(s segment) (*store.IndexInspection, error) {
	if s.store == nil {
		return &store.IndexInspection{}, nil
	}
	if !s.store.Index {
		return store.Unindexed(s.store), nil
	}
	path := strings.TrimSuffix(s.path, ".log") + ".index"
	data, err := os.ReadFile(path)
	if errors.Is(err, os.ErrNotExist) {
		return store.Unindexed(s.store), nil
	}
	if err != nil && !errors.Is(err, syscall.EIO) {
		return nil, err
	}
	var x *store.IndexInspection
	if err == nil {
		x, err = store.InspectIndex(s.store, data)
	}
	if err != nil {
		v.report.Notes = append(v.report.Notes, Finding{
			File: path, Message: err.Error() + ": index is torn or corrupt; the segment is scanned instead",
		})
		return store.Unindexed(s.store), nil
	}
	return x, nil
}

func (v *verifier) addFinding(s segment, position int64, reason error) {
	v.report.Findings = append(v.report.Findings, findingAt(s.path, position, reason))
}

// verifyBatch checks the offsets, epoch and records of a batch with a valid checksum.
func (v *verifier) verifyBatch(b record.Batch) error {
	if v.next >= 0 && b.BaseOffset() != v.next {
		return fmt.Errorf("found offset %d, expected %d", b.BaseOffset(), v.next)
	}
	if b.LeaderEpoch() < v.epoch {
		return fmt.Errorf("offset %d: leader epoch %d is lower than the previous epoch %d",
			b.BaseOffset(), b.LeaderEpoch(), v.epoch)
	}
	records := v.codec.Records(b)
	n, previous := int32(0), int32(-1)
	for {
		r, ok := records.Next()
		if !ok {
			break
		}
		if r.OffsetDelta <= previous || r.OffsetDelta > b.LastOffsetDelta() { // compaction leaves gaps
			return fmt.Errorf("offset %d: record %d has offset delta %d", b.BaseOffset(), n, r.OffsetDelta)
		}
		n, previous = n+1, r.OffsetDelta
	}
	if err := records.Err(); err != nil {
		return fmt.Errorf("offset %d: %w", b.BaseOffset(), err)
	}
	if n != b.Count() {
		return fmt.Errorf("offset %d: batch has %d records, but its header declares %d", b.BaseOffset(), n, b.Count())
	}
	return nil
}

func printVerifyReport(w io.Writer, f VerifyReport) {
	for _, n := range f.Notes {
		cli.Linef(w, "note     %s: %s", n.File, n.Message)
	}
	for _, n := range f.Findings {
		cli.Linef(w, "DAMAGED  %s: %s", n.File, n.Message)
	}
	cli.Linef(w, "%d segment(s), %d batches (%d only in the journal), %d records, %d bytes: %d finding(s)",
		f.Segments, f.Batches, f.Journal, f.Records, f.Bytes, len(f.Findings))
}
