package backup

import (
	"context"

	"github.com/highwater-log/highwater/core/backup"
	"github.com/highwater-log/highwater/core/record"
)

// archive is the backup.Archive of a repository. Its reads ahead end with its context.
type archive struct {
	ctx        context.Context
	repository *Repository
	loadedID   string
	loaded     *manifest // the last one, because a manifest can be large

	ahead  []*backup.Chunk // that stream has yet to deliver
	stream *chunkStream
	last   *chunkRead
	buffer []byte
	bytes  int64
}

// readHeaders returns the headers of the given backups.
func (r *Repository) readHeaders(ctx context.Context, ids []string) ([]backup.Header, error) {
	headers := make([]backup.Header, len(ids))
	var each []*backup.Header
	for i, id := range ids {
		headers[i].ID = id
		each = append(each, &headers[i])
	}
	return headers, inParallel(ctx, each, func(ctx context.Context, h *backup.Header) error {
		s, err := r.readSummary(ctx, h.ID)
		if isUnreadable(err) {
			return nil
		}
		*h = backup.Header{ID: h.ID, Cluster: s.Cluster, TimeMs: s.Time.UnixMilli(), Partial: s.Partial}
		return err
	})
}

func (a *archive) manifest(id string) (*manifest, error) {
	if a.loadedID != id {
		m, err := a.repository.readManifest(a.ctx, manifestKey(id))
		if err != nil {
			return nil, err
		}
		a.loadedID, a.loaded = id, m
	}
	return a.loaded, nil
}

// Load implements backup.Archive.
func (a *archive) Load(id string) (*backup.Snapshot, error) {
	m, err := a.manifest(id)
	if err != nil {
		return nil, err
	}
	return &m.Snapshot, nil
}

// ReadAhead implements backup.Archive.
func (a *archive) ReadAhead(chunks []*backup.Chunk) {
	a.ahead = chunks
	a.stream = a.repository.newChunkReader().stream(a.ctx, chunks)
}

// Read implements backup.Archive.
func (a *archive) Read(c *backup.Chunk) (_ []record.Batch, err error) {
	a.bytes += c.Size
	a.repository.report(Progress{Bytes: a.bytes})
	if len(a.ahead) == 0 || a.ahead[0] != c {
		return a.repository.readChunk(a.ctx, c, &a.buffer)
	}
	a.ahead = a.ahead[1:]
	if a.last != nil {
		a.last.release()
	}
	a.last, err = a.stream.next(a.ctx)
	if err != nil {
		return nil, err
	}
	return a.last.batches, a.last.err
}
