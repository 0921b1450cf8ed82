package node

import (
	"errors"
	"fmt"
	"time"

	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/server/admin/tiered"
	"github.com/highwater-log/highwater/server/config"
	"github.com/highwater-log/highwater/server/diagnostics/condition"
	"github.com/highwater-log/highwater/server/diagnostics/finding"
	"github.com/highwater-log/highwater/server/metrics"
	"github.com/highwater-log/highwater/server/objectstore"
	"github.com/highwater-log/highwater/server/retry"
)

// openObjectStore prepares the execution of object requests. It fails only for an invalid configuration: a broker
// starts and serves its local logs while the store is unavailable.
func (s *Server) openObjectStore() (objectstore.Store, error) {
	store, err := openRemoteStorage(&s.config)
	if err != nil {
		return nil, err
	}
	s.objects = objectstore.NewExecutor(s.ctx, store, s.enqueue)
	return store, nil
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

// maxProbePause is the longest wait between two attempts to probe the object store.
const maxProbePause = time.Minute

// probeObjectStore finds out once whether the store ignores create-only writes, and reports that until the broker
// stops. Other errors only lead to another attempt, because core/log/tier reports a store that does not work.
func (s *Server) probeObjectStore(store objectstore.Store) {
	defer s.recoverFatal()
	if store == nil {
		return
	}
	probe := objectstore.NewProbe(store)
	var err error
	for pause := pollInterval; !errors.Is(err, objectstore.ErrOverwrites); pause = min(2*pause, maxProbePause) {
		if retry.Sleep(s.ctx, pause) != nil {
			return
		}
		if !s.ownsStore(store) {
			continue
		}
		err = probe.Run(s.ctx)
		if err == nil {
			return
		}
	}
	s.log.Warn(err.Error(), "remedy", finding.RemoteOverwrites.Remedy)
	for s.ctx.Err() == nil {
		s.conditions.Report(finding.RemoteOverwrites, metadata.RemoteURL, err.Error())
		_ = retry.Sleep(s.ctx, condition.Lifetime/3) // The loop ends with the context.
	}
}

// ownsStore reports whether the store names this cluster as its owner. A broker writes to no other store.
func (s *Server) ownsStore(store objectstore.Store) bool {
	owner, err := tiered.Owner(s.ctx, store)
	im := s.Image()
	return err == nil && im != nil && owner != "" && owner == im.ClusterID()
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
