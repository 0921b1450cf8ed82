package doctor

import (
	"context"
	"errors"
	"time"

	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/server/config"
	"github.com/highwater-log/highwater/server/diagnostics/finding"
	"github.com/highwater-log/highwater/server/objectstore"
)

// checkObjectStore probes the store of tiered storage. A broker serves its local logs while that is unusable, so only
// an invalid configuration is a failure.
func checkObjectStore(ctx context.Context, c *config.Config, timeout time.Duration) Result {
	store, err := objectstore.Open(objectstore.Config{
		URL: c.Value(metadata.RemoteURL), Endpoint: c.Value(metadata.RemoteEndpoint),
		Region: c.Value(metadata.RemoteRegion),
	})
	if err != nil {
		return problem(Failure, "Correct the configuration.", "%s: %v", metadata.RemoteURL, err)
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	switch err := objectstore.NewProbe(store).Run(ctx); {
	case errors.Is(err, objectstore.ErrOverwrites):
		return problem(Warning, finding.RemoteOverwrites.Remedy, "%v", err)
	case err != nil:
		return problem(Warning, "Check the store, and the credentials in this environment.", "%v", err)
	}
	return passed("the store %v honors create-only writes", store)
}
