package node

import (
	"cmp"
	"fmt"
	"net"
	"sync"

	"github.com/highwater-log/highwater/core/broker"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/fair"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/server/config"
	"github.com/highwater-log/highwater/server/diagnostics/finding"
	"github.com/highwater-log/highwater/server/metrics"
)

// PrincipalShare returns the part of a pool that one principal may hold.
func (s *Server) PrincipalShare() fair.Share {
	if image := s.Image(); image != nil {
		return s.poolPolicy.At(image)
	}
	return s.poolPolicy.Share
}

// ReportShortage makes `cluster status` and the log report that the named pool has no room for a principal.
func (s *Server) ReportShortage(pool string, shortage fair.Shortage) {
	s.reportFullPool(pool, fmt.Sprintf("no room for %.100s, which holds %d; %d of %d are in use",
		cmp.Or(shortage.Principal, "a client"), shortage.Held, shortage.Used, shortage.Limit))
}

// reportFullPool renews the finding for a pool, and logs it when it begins.
func (s *Server) reportFullPool(pool, detail string) {
	detail += ". " + poolRemedy(pool)
	began := s.conditions.Report(finding.PoolFull, pool, detail)
	if began {
		s.log.Warn("a pool is full, so a client is refused", "pool", pool, "detail", detail)
	}
}

// poolRemedy says what makes room in a pool. Stopping the client frees only what its connections hold.
func poolRemedy(pool string) string {
	const (
		deleteGroups = "Delete unused groups with 'highwater group delete --regex EXPRESSION', or raise "
		awaitExpiry  = "IDs that have been idle for 30 s make room by themselves. If this lasts, reuse IDs, or raise "
		expireSooner = "Reuse producers. Expire the idle ones with 'highwater cluster config set " +
			metadata.ProducerExpiration + "=MS', where MS exceeds every delivery.timeout.ms, or raise "
		memory = "memory.max.bytes"
	)
	switch pool {
	case broker.PoolGroupBytes.String():
		return deleteGroups + memory
	case broker.PoolGroups.String():
		return deleteGroups + metadata.MaxGroupsConfig
	case broker.PoolTransactionBytes.String():
		return awaitExpiry + memory
	case broker.PoolTransactionalIDs.String():
		return awaitExpiry + metadata.MaxTransactionalIDsConfig
	case broker.PoolShardProducers.String():
		return expireSooner + memory
	case broker.PoolPartitionProducers.String():
		return expireSooner + metadata.MaxProducerIDs
	case broker.PoolShareSessions.String():
		return "Stop the client, or raise group.share.max.share.sessions"
	case "bytes of schemas":
		return "Delete unused subjects with 'highwater schema delete SUBJECT', and then again with --permanent, or " +
			"raise " + memory
	case connectionPool:
		return "Stop the client, or raise " + config.MaxConns
	}
	return "Stop the client, or raise " + memory
}

// shortagePoller reports the shortages of the pools that do not report their own. It holds the last count of each.
type shortagePoller map[polledPool]uint64

type polledPool struct {
	name   string
	worker int
}

func (seen shortagePoller) poll(s *Server) {
	check := func(pool polledPool, shortage fair.Shortage) {
		if shortage.Lasts || shortage.Count != seen[pool] {
			seen[pool] = shortage.Count
			s.ReportShortage(pool.name, shortage)
		}
	}
	s.receiveBudget.Lock()
	receiving := s.receiveBudget.Pool.Shortage
	s.receiveBudget.Unlock()
	check(polledPool{name: "bytes of requests being received"}, receiving)
	check(polledPool{name: "bytes of requests being processed"}, s.requestBudget.shortage())
	check(polledPool{name: "bytes of responses without records"}, s.listingBudget.shortage())
	for worker, counters := range s.counters.Workers {
		for pool, shortage := range counters.Read().Shortages {
			check(polledPool{broker.Pool(pool).String(), worker}, shortage)
		}
	}
}

// connectionShares counts the identified client connections of each principal.
type connectionShares struct {
	mu      sync.Mutex
	pool    fair.Pool
	members map[*connection]string // the principal of each counted connection
}

// leave stops counting c, if it is counted.
func (s *connectionShares) leave(c *connection) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if principal, counted := s.members[c]; counted {
		delete(s.members, c)
		s.pool.Add(principal, -1)
	}
}

const connectionPool = "connections"

// joinConnectionPool counts an identified connection against its principal's share of max.connections. Unless it fails,
// the caller must call leave when the connection ends.
func (c *connection) joinConnectionPool() (leave func(), err error) {
	s, principal := c.server, c.Principal()
	if principal == "" || principal == event.BrokerPrincipal || c.isReserved {
		return func() {}, nil
	}
	shares := &s.connectionShares
	shares.mu.Lock()
	defer shares.mu.Unlock()
	select {
	case <-c.done: // An evicted connection must not take the place of the one that has replaced it.
		return nil, net.ErrClosed
	default:
	}
	shares.pool.Limit = s.clients.limit.Load()
	if !shares.pool.Admit(s.PrincipalShare(), principal, 1) {
		if s.clients.claimReserve(c) {
			return func() {}, nil
		}
		s.ReportShortage(connectionPool, shares.pool.Shortage)
		return nil, &closeError{metrics.ConnectionQuota, fmt.Sprintf(
			"%s has %d connections, which is its share of %s (%s)",
			principal, shares.pool.Held(principal), config.MaxConns, fair.ShareConfig)}
	}
	shares.pool.Add(principal, 1)
	if shares.members == nil {
		shares.members = map[*connection]string{}
	}
	shares.members[c] = principal
	return func() { shares.leave(c) }, nil
}

// reportConnectionsFull reports a connection that was rejected at max.connections, before its principal was known.
func (s *Server) reportConnectionsFull() {
	detail := fmt.Sprintf("all %d are in use (%s)", s.clients.limit.Load(), config.MaxConns)
	s.reportFullPool(connectionPool, detail)
}
