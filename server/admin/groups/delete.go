package groups

import (
	"cmp"
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// DeleteResult is the outcome of deleting one group.
type DeleteResult struct {
	Group string `json:"group"`
	// Partitions are those in which the group has offsets. Only a dry run sets them.
	Partitions []TopicPartition `json:"partitions,omitempty"`
	Failure
}

// Delete deletes groups without members, and their offsets. It returns one result per name. A dry run only checks
// that each group exists and is empty, and lists its offsets.
func Delete(ctx context.Context, cl *kgo.Client, names []string, dryRun bool) []DeleteResult {
	results := make([]DeleteResult, len(names))
	var empty []string
	byName := map[string]*DeleteResult{}
	described := describeMembers(ctx, cl, names)
	if dryRun {
		fetchOffsets(ctx, cl, described)
	}
	for i, d := range described {
		if belongsToMirror(d.Group) {
			d.fail(errMirror)
		}
		d.requireEmpty()
		results[i] = DeleteResult{Group: d.Group, Failure: d.Failure}
		for _, p := range d.Partitions {
			if dryRun && p.Committed != nil {
				results[i].Partitions = append(results[i].Partitions, p.TopicPartition)
			}
		}
		if d.Err == nil && !dryRun {
			empty, byName[d.Group] = append(empty, d.Group), &results[i]
		}
	}
	for names := range slices.Chunk(empty, groupsPerRequest) {
		deleted, err := kadm.NewClient(cl).DeleteGroups(ctx, names...)
		for _, name := range names {
			r, ok := deleted[name]
			if !ok {
				r.Err = cmp.Or(ctx.Err(), err, errNoResponse)
			}
			byName[name].fail(r.Err)
		}
	}
	return results
}
