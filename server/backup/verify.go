package backup

import (
	"context"
	"errors"
	"fmt"

	"github.com/highwater-log/highwater/core/backup"
)

// maxProblems limits the problems that are listed for one backup.
const maxProblems = 20

// Verdict is the result of verifying one backup.
type Verdict struct {
	ID       string   `json:"id"`
	Bytes    int64    `json:"bytes"`
	Problems []string `json:"problems"` // empty if the backup can be restored
	Partial  bool     `json:"partial"`
	Omissions
}

// Verify reads everything that the named backups refer to, or all backups if there are no names. It reads shared
// batches once. Damage is in the verdicts, and is not an error.
func (r *Repository) Verify(ctx context.Context, wanted ...string) ([]Verdict, error) {
	ids, err := r.ids(ctx)
	if err != nil {
		return nil, err
	}
	if err := requireIDs(ids, wanted...); err != nil {
		return nil, err
	}
	if len(wanted) > 0 {
		ids = wanted
	}
	var verdicts []Verdict
	checked := map[backup.Chunk]error{}
	for _, id := range ids {
		m, err := r.readManifest(ctx, manifestKey(id))
		if isUnreadable(err) {
			verdicts = append(verdicts, Verdict{ID: id, Problems: []string{err.Error()}})
			continue
		}
		if err == nil {
			err = r.verifyChunks(ctx, m, checked)
		}
		if err != nil {
			return nil, err
		}
		verdicts = append(verdicts, verdictOf(id, m, checked))
	}
	return verdicts, nil
}

// verifyChunks adds the outcome for each chunk of m to checked.
func (r *Repository) verifyChunks(ctx context.Context, m *manifest, checked map[backup.Chunk]error) error {
	var unchecked []*backup.Chunk
	total := int64(0)
	m.chunks(func(_ *backup.Topic, _ int, c *backup.Chunk) {
		if _, found := checked[*c]; !found {
			unchecked = append(unchecked, c)
			total += c.Size
		}
	})
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	stream, bytes := r.newChunkReader().stream(ctx, unchecked), int64(0)
	for _, c := range unchecked {
		read, err := stream.next(ctx)
		if err != nil {
			return err
		}
		if read.err != nil && !errors.Is(read.err, ErrDamaged) {
			return read.err
		}
		checked[*c] = read.err
		read.release()
		bytes += c.Size
		r.report(Progress{Bytes: bytes, Total: total})
	}
	return nil
}

func verdictOf(id string, m *manifest, checked map[backup.Chunk]error) Verdict {
	v, problems := Verdict{ID: id, Problems: []string{}}, 0
	v.Partial, v.Omissions = m.Summary.Partial, omissionsOf(&m.Snapshot)
	m.chunks(func(t *backup.Topic, partition int, c *backup.Chunk) {
		v.Bytes += c.Size
		if err := inChunk(checked[*c], t.Name, partition, c); err != nil {
			problems++
			if problems <= maxProblems {
				v.Problems = append(v.Problems, err.Error())
			}
		}
	})
	if problems > maxProblems {
		v.Problems = append(v.Problems, fmt.Sprintf("%d more ranges are damaged", problems-maxProblems))
	}
	return v
}
