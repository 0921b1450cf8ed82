package store

import "github.com/highwater-log/highwater/core/event"

// wire gives each component its dependencies. The components point into s, so a Store must not be copied.
func (s *Store) wire() {
	s.disk = diskIO{
		env: &s.env, journal: s.journal, parts: &s.parts, sets: &s.retain.sets, owner: s,
	}
	s.parts = partitionSet{env: &s.env}
	s.hard = hardStateWriter{env: &s.env, journal: s.journal, disk: &s.disk, boundAt: event.Never}
	s.cache = tailCache{env: &s.env}
	s.writer = logWriter{
		env: &s.env, journal: s.journal, disk: &s.disk, parts: &s.parts, hard: &s.hard,
		cache: &s.cache, direct: &s.direct, segments: &s.segments, ckpt: &s.ckpt, reader: &s.reader, retain: &s.retain,
	}
	s.direct = directWriter{
		env: &s.env, journal: s.journal, disk: &s.disk, parts: &s.parts, hard: &s.hard,
		writer: &s.writer, segments: &s.segments, readCache: &s.reader.cache, retain: &s.retain,
	}
	s.segments = segmentWriter{
		env: &s.env, journal: s.journal, disk: &s.disk, parts: &s.parts, hard: &s.hard,
		cache: &s.cache, writer: &s.writer, indexes: &s.indexes, ckpt: &s.ckpt, reader: &s.reader,
		readCache: &s.reader.cache, retain: &s.retain,
	}
	s.indexes = indexer{
		env: &s.env, disk: &s.disk, parts: &s.parts, hard: &s.hard, segments: &s.segments,
		ckpt: &s.ckpt, reader: &s.reader, cache: indexCache{env: &s.env},
	}
	s.ckpt = checkpointer{
		env: &s.env, journal: s.journal, disk: &s.disk, parts: &s.parts, hard: &s.hard,
		writer: &s.writer, direct: &s.direct, segments: &s.segments, indexes: &s.indexes, dirtySince: event.Never,
		retain: &s.retain,
		eraser: &eraser{
			env: &s.env, journal: s.journal, disk: &s.disk, parts: &s.parts, segments: &s.segments, ckpt: &s.ckpt,
		},
	}
	s.reader = logReader{
		env: &s.env, disk: &s.disk, parts: &s.parts, segments: &s.segments, indexes: &s.indexes,
		ckpt: &s.ckpt, cache: readCache{env: &s.env, chunks: s.disk.newChunkCache()},
	}
	s.scrub = scrubber{
		env: &s.env, disk: &s.disk, parts: &s.parts, writer: &s.writer, segments: &s.segments,
		reader: &s.reader,
	}
	s.rewriter = Rewriter{
		env: &s.env, disk: &s.disk, direct: &s.direct, writer: &s.writer, segments: &s.segments, ckpt: &s.ckpt,
	}
	s.retain = retainer{
		env: &s.env, journal: s.journal, disk: &s.disk, parts: &s.parts, mover: &s.mover, segments: &s.segments,
		policy: s.cfg.retainPolicy(),
	}
	s.mover = consolidator{
		env: &s.env, disk: &s.disk, parts: &s.parts, retain: &s.retain, segments: &s.segments, ckpt: &s.ckpt,
		dueAt: event.Never,
	}
	s.patcher = patcher{
		env: &s.env, disk: &s.disk, segments: &s.segments, ckpt: &s.ckpt, reader: &s.reader,
		recheck: rechecker{env: &s.env, disk: &s.disk, parts: &s.parts, reader: &s.reader, patcher: &s.patcher},
	}
}

// newOffline returns a store without a journal. It can load a checkpoint and replay frames, but must not be opened.
func newOffline(cfg Config) *Store {
	s := &Store{env: env{cfg: cfg}}
	s.wire()
	s.recovery = s.newRecovery()
	return s
}
