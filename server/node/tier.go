package node

import (
	"fmt"

	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/server/config"
	"github.com/highwater-log/highwater/server/metrics"
	"github.com/highwater-log/highwater/server/objectstore"
)

// openObjectStore prepares the execution of object requests. It fails only for an invalid configuration: a broker
// starts and serves its local logs while the store is unavailable.
func (s *Server) openObjectStore() error {
	store, err := openRemoteStorage(&s.config)
	if err != nil {
		return err
	}
	s.objects = objectstore.NewExecutor(s.ctx, store, s.enqueue)
	return nil
}

// openRemoteStorage returns the store of tiered storage, or nil if c has none. It sends no request.
func openRemoteStorage(c *config.Config) (store objectstore.Store, err error) {
	if url := c.Value(metadata.RemoteURL); url != "" {
		store, err = objectstore.Open(objectstore.Config{
			URL: url, Endpoint: c.Value(metadata.RemoteEndpoint), Region: c.Value(metadata.RemoteRegion),
		})
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", metadata.RemoteURL, err)
	}
	return store, nil
}

// logTierProblems logs when tiered storage starts and stops failing.
func (c *workerStatus) logTierProblems(server *Server, worker int, s *metrics.Snapshot) {
	switch tier := &s.Shard.Tier; {
	case tier.LastProblem == c.tierProblem:
	case tier.LastProblem == "":
		server.log.Info("tiered storage works again", "shard", worker)
	case c.tierProblem != "" && c.tierPolls < tierLogPolls: // the text of an error changes with each object
		c.tierPolls++
		return
	default:
		server.log.Error("tiered storage is failing: records that are not uploaded stay on local disks",
			"shard", worker, "problems", tier.Problems, "reason", tier.LastProblem)
	}
	c.tierProblem, c.tierPolls = s.Shard.Tier.LastProblem, 0
}

// tierLogPolls is the number of polls between two messages about a continuing failure.
const tierLogPolls = 30
