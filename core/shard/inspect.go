package shard

import (
	"github.com/highwater-log/highwater/core/store"
)

// Store returns the shard's store, for the simulator's checkers. The caller must not modify it.
func (s *Shard) Store() *store.Store { return s.store }
