package admincmd

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"

	"github.com/twmb/franz-go/pkg/sr"
)

// previewDelete is the dry run of `schema delete`. The registry cannot validate a deletion without applying it.
func (t *schemaCommand) previewDelete(ctx context.Context, subject string) error {
	versions, err := t.client.SubjectVersions(sr.WithParams(ctx, sr.ShowDeleted), subject)
	if err != nil {
		return err
	}
	live, err := t.client.SubjectVersions(ctx, subject)
	if failure, ok := errors.AsType[*sr.ResponseError](err); ok && failure.StatusCode == http.StatusNotFound {
		err = nil // every version is soft-deleted
	}
	if err != nil {
		return err
	}
	if !t.permanent {
		versions = live
	}
	versions = slices.DeleteFunc(slices.Clone(versions), func(v int) bool { return t.version != 0 && v != t.version })
	if len(versions) == 0 {
		return fmt.Errorf("subject %q has no such version to delete", subject)
	}
	for _, v := range versions {
		if !slices.Contains(live, v) {
			continue
		}
		if t.permanent {
			return fmt.Errorf("version %d of %q must be soft-deleted first", v, subject)
		}
		users, err := t.client.SchemaReferences(ctx, subject, v)
		if err != nil {
			return err
		}
		if len(users) > 0 {
			return fmt.Errorf("version %d of %q cannot be deleted: %s refers to it", v, subject, users[0].Subject)
		}
	}
	return t.printf(map[string]any{"subject": subject, "versions": versions, "permanent": t.permanent},
		"Would delete %d version(s) of %s: %v.", len(versions), subject, versions)
}
