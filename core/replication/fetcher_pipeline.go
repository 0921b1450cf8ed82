package replication

import "github.com/highwater-log/highwater/core/event"

// pipeline lets a fetcher receive the next response while it flushes the previous one. It starts only after a large
// response: for small ones, the extra request costs more than the overlap saves.
//
//	network   | response 1 | response 2 |   | response 3 |
//	disk                   | flush 1        | flush 2        | flush 3
//
// One early request is allowed at the start, and one more after each flush, which bounds the unflushed data. The
// leader counts only the flushed offset of a request as an acknowledgement.
type pipeline struct {
	active  bool
	allowed bool // a request may be sent although writes are not durable
	// early means that such a request is in flight. It does not wait at the leader, and no other is sent meanwhile,
	// because repeating a position would transfer its records twice.
	early bool
}

// pipelineShare is the smallest response that starts a pipeline, as a fraction of a journal frame.
const pipelineShare = 16

// onResponse is called before a response is applied. flushed tells whether all earlier ones are durable.
func (pl *pipeline) onResponse(m *event.ReplicaFetched, flushed bool, maxFrame int) {
	pl.early = false
	if !flushed {
		return
	}
	pl.active = responseBytes(m) >= int64(maxFrame/pipelineShare)
	pl.allowed = pl.active
}

func (pl *pipeline) onFlushed() { pl.allowed = pl.active }

// stop makes the next request wait until all writes are durable.
func (pl *pipeline) stop() {
	pl.active = false
	pl.allowed = false
}
