package shard

import (
	"github.com/highwater-log/highwater/core/store"
)

// Store returns the shard's store, for the simulator's checkers. The caller must not modify it.
func (s *Shard) Store() *store.Store { return s.store }

// FlowUnit returns replication.Config.FlowUnit.
func (s *Shard) FlowUnit() int64 { return s.cfg.Replication.FlowUnit }
