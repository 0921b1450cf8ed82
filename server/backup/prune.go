package backup

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/highwater-log/highwater/core/backup"
	"github.com/highwater-log/highwater/server/objectstore"
)

// deletesPerRequest is the limit of objectstore.Store.Delete.
const deletesPerRequest = 1000

// PruneOptions select the backups to remove: those in IDs if there are any, and otherwise each that no rule keeps.
// Without IDs and rules, no backup is removed.
type PruneOptions struct {
	IDs        []string
	KeepLast   int       // see backup.Rules
	KeepSince  time.Time // the zero value keeps none
	Unfinished bool      // also discard what an interrupted backup has copied
	DryRun     bool
}

// Pruned is the result of Prune.
type Pruned struct {
	Removed []string `json:"removed"`
	Kept    []string `json:"kept"`
	// Objects and Bytes count the data objects that nothing refers to any longer.
	Objects int      `json:"objects"`
	Bytes   int64    `json:"bytes"`
	DryRun  bool     `json:"dry_run"`
	Notes   []string `json:"notes,omitempty"`
}

// Prune removes backups, and then the data objects that neither the others nor the checkpoint refer to. It removes
// nothing if it cannot read a backup that remains.
func (r *Repository) Prune(ctx context.Context, o PruneOptions) (*Pruned, error) {
	if o.DryRun {
		result, _, err := r.planPrune(ctx, o)
		return result, err
	}
	l, err := r.lock(ctx, "prune")
	if err != nil {
		return nil, err
	}
	defer l.release(ctx)
	result, unused, err := r.planPrune(ctx, o)
	if err != nil {
		return nil, err
	}
	var manifests []string
	for _, id := range result.Removed {
		manifests = append(manifests, manifestKey(id))
	}
	if o.Unfinished {
		manifests = append(manifests, checkpointKey)
	}
	// The manifests go first, so that an interruption leaves no backup without its data.
	for _, keys := range [][]string{manifests, unused} {
		for part := range slices.Chunk(keys, deletesPerRequest) {
			if err := l.whileHeld(ctx, func() error { return r.Store.Delete(ctx, part) }); err != nil {
				return nil, err
			}
		}
	}
	return result, nil
}

// decide returns the verdict for each backup.
func (r *Repository) decide(ctx context.Context, ids []string, o PruneOptions) (verdicts []backup.Verdict, _ error) {
	rules := backup.Rules{Last: o.KeepLast}
	if !o.KeepSince.IsZero() {
		rules.Since = o.KeepSince.UTC().Format(idLayout)
	}
	if len(o.IDs) > 0 || rules == (backup.Rules{}) {
		for _, id := range ids {
			verdicts = append(verdicts, backup.Verdict{Selected: !slices.Contains(o.IDs, id)})
		}
		return verdicts, nil
	}
	headers, err := r.readHeaders(ctx, ids)
	if err != nil {
		return nil, err
	}
	return backup.PlanPrune(&archive{ctx: ctx, repository: r}, headers, rules)
}

// planPrune returns the result of a prune, and the data objects that it deletes.
func (r *Repository) planPrune(ctx context.Context, o PruneOptions) (result *Pruned, unused []string, err error) {
	ids, err := r.ids(ctx)
	if err != nil {
		return nil, nil, err
	}
	sizes, err := r.readInventory(ctx)
	if err != nil {
		return nil, nil, err
	}
	hasLeftovers := len(o.IDs) == 0 && (len(sizes) > 0 || o.Unfinished)
	if err := requireIDs(ids, o.IDs...); err != nil && !hasLeftovers {
		return nil, nil, err
	}
	verdicts, err := r.decide(ctx, ids, o)
	if err != nil {
		return nil, nil, err
	}
	result = &Pruned{Removed: []string{}, Kept: []string{}, DryRun: o.DryRun}
	unreferenced := maps.Clone(sizes)
	keep := func(_ *backup.Topic, _ int, c *backup.Chunk) { delete(unreferenced, c.Object) }
	for i, id := range ids {
		v := verdicts[i]
		if !v.Selected && v.Needed != "" {
			result.Notes = append(result.Notes, fmt.Sprintf("backup %s is kept, because %s", id, v.Needed))
		} else if !v.Selected {
			if _, err := r.readSummary(ctx, id); err != nil && !errors.Is(err, ErrDamaged) {
				return nil, nil, err
			}
			result.Removed = append(result.Removed, id)
			continue
		}
		m, err := r.readManifest(ctx, manifestKey(id))
		if err == nil && v.Needed != "" { // An older backup may be the only one that works.
			err = sizes.checkAll(m)
		}
		if errors.Is(err, ErrDamaged) {
			err = fmt.Errorf("backup %s: %w\nNothing was removed. Remove that backup by its ID first", id, err)
		}
		if err != nil {
			return nil, nil, err
		}
		m.chunks(keep)
		result.Kept = append(result.Kept, id)
	}

	newest := ""
	if len(ids) > 0 {
		newest = ids[len(ids)-1]
	}
	switch m, err := r.readManifest(ctx, checkpointKey); {
	case err == nil && m.Summary.Previous == newest && !o.Unfinished:
		m.chunks(keep)
		result.Notes = append(result.Notes, "the data of an interrupted backup is kept; --unfinished removes it")
	case err != nil && !errors.Is(err, objectstore.ErrNotFound) && !errors.Is(err, ErrDamaged):
		return nil, nil, err
	}
	for _, size := range unreferenced {
		result.Objects++
		result.Bytes += size
	}
	return result, slices.Sorted(maps.Keys(unreferenced)), nil
}
