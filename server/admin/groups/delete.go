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
	Failure
}

// Delete deletes groups without members, and their offsets. It returns one result per name. A dry run only checks
// that each group exists and is empty.
func Delete(ctx context.Context, cl *kgo.Client, names []string, dryRun bool) []DeleteResult {
	results := make([]DeleteResult, len(names))
	var empty []string
	byName := map[string]*DeleteResult{}
	for i, d := range describeMembers(ctx, cl, names) {
		d.requireEmpty()
		results[i] = (DeleteResult{d.Group, d.Failure})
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
