package backup

import (
	"context"
	"encoding/base32"
	"errors"
	"fmt"
	"io/fs"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/highwater-log/highwater/core/backup"
	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/server/admin/process"
	"github.com/highwater-log/highwater/server/objectstore"
	"github.com/highwater-log/highwater/server/retry"
)

// The keys of a repository.
const (
	manifestPrefix = "backups/"
	manifestSuffix = ".manifest"
	checkpointKey  = "checkpoint" + manifestSuffix
	dataPrefix     = "data/"
	lockPrefix     = "locks/"
)

// idLayout formats the ID of a backup. Later backups have greater IDs.
const idLayout = "20060102T150405Z"

const (
	idPattern  = `\d{8}T\d{6}Z`
	runPattern = idPattern + `-[A-Z2-7]{10}`
)

var (
	ownRun = regexp.MustCompile(`^` + runPattern + `$`)
	// ownKey matches the keys that a repository writes, and the temporary files that a directory store makes for them.
	// No other key may be deleted.
	ownKey = regexp.MustCompile(`^(` + strings.Join([]string{
		manifestPrefix + idPattern + regexp.QuoteMeta(manifestSuffix),
		regexp.QuoteMeta(checkpointKey),
		dataPrefix + runPattern + `/\d{8,}`,
		lockPrefix + `[A-Z2-7]{26,}` + regexp.QuoteMeta(lockSuffix),
	}, "|") + `)(\.\d+\.tmp)?$`)
	// systemKey matches what file systems and S3 consoles put into an otherwise empty directory.
	systemKey = regexp.MustCompile(`^(\.|lost\+found/|$)|/$`)
)

// ErrNotFound is wrapped by the error for a backup that does not exist.
var ErrNotFound = errors.New("no backup")

// The first pause is short, because the leaders of a new topic need only a moment.
var backoff = retry.Backoff{First: 5 * time.Millisecond, Max: time.Second}

// Repository is the backups of one cluster.
type Repository struct {
	Store objectstore.Store
	// RetryFor is how long a failing transfer or request is repeated.
	RetryFor time.Duration
	// Progress, if not nil, is called often during long work, possibly by several goroutines at once.
	Progress func(Progress)
}

// Progress describes work in progress.
type Progress struct {
	Bytes     int64 // transferred so far
	Total     int64 // bytes in all, or 0 if that is unknown
	Remaining int64 // offsets that a backup has yet to copy
	Retrying  error // the failure that is being retried, or nil
}

func (r *Repository) report(p Progress) {
	if r.Progress != nil {
		r.Progress(p)
	}
}

// randomName returns n random digits of base32, at most 32.
func randomName(ctx context.Context, n int) string {
	return base32.StdEncoding.EncodeToString(process.Random(ctx, 20))[:n]
}

func manifestKey(id string) string { return manifestPrefix + id + manifestSuffix }

// ids returns the IDs of all backups, oldest first.
func (r *Repository) ids(ctx context.Context) (ids []string, err error) {
	objects, err := r.patient().List(ctx, manifestPrefix, "", 0)
	for _, o := range objects {
		id, isManifest := strings.CutSuffix(strings.TrimPrefix(o.Key, manifestPrefix), manifestSuffix)
		if _, invalid := time.Parse(idLayout, id); isManifest && invalid == nil {
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	return ids, err
}

// checkLocation returns an error if the location has other content, unless a manifest marks it as a repository.
func (r *Repository) checkLocation(ctx context.Context) error {
	const examinedKeys = 1000
	if ids, err := r.ids(ctx); err != nil || len(ids) > 0 {
		return err
	}
	objects, err := r.patient().List(ctx, "", "", examinedKeys)
	for _, o := range objects {
		if !ownKey.MatchString(o.Key) && !systemKey.MatchString(o.Key) {
			return fmt.Errorf("the location holds %q, which no backup has written: use an empty directory or prefix",
				o.Key)
		}
	}
	if errors.Is(err, fs.ErrPermission) { // Only root can list lost+found.
		return nil
	}
	return err
}

// requireIDs returns an error unless every one of wanted is among ids.
func requireIDs(ids []string, wanted ...string) error {
	for _, id := range wanted {
		if !slices.Contains(ids, id) {
			return fmt.Errorf("%w has the ID %q: see highwater backup list", ErrNotFound, id)
		}
	}
	if len(ids) == 0 {
		return fmt.Errorf("%w is at this location: check the URL", ErrNotFound)
	}
	return nil
}

// Entry is a backup in a listing.
type Entry struct {
	Summary
	Problem string `json:"problem,omitempty"` // why the summary cannot be read
}

// List returns the backups, oldest first. It reads only the start of each manifest.
func (r *Repository) List(ctx context.Context) ([]Entry, error) {
	ids, err := r.ids(ctx)
	if err != nil {
		return nil, err
	}
	entries := []Entry{}
	for _, id := range ids {
		e := Entry{}
		e.Summary, err = r.readSummary(ctx, id)
		switch {
		case errors.Is(err, objectstore.ErrNotFound): // it has just been pruned
			continue
		case isUnreadable(err):
			e.Problem = err.Error()
		case err != nil:
			return nil, err
		}
		e.ID = id
		entries = append(entries, e)
	}
	return entries, nil
}

// isUnreadable reports whether err is about the content of the repository, and not about reaching it.
func isUnreadable(err error) bool {
	return errors.Is(err, ErrDamaged) || errors.Is(err, ErrNewerFormat)
}

func (r *Repository) readSummary(ctx context.Context, id string) (Summary, error) {
	data := make([]byte, maxSummary)
	n, err := r.patient().Get(ctx, manifestKey(id), 0, data)
	if err != nil {
		return Summary{}, err
	}
	s, _, err := decodeSummary(manifestKey(id), data[:n])
	return s, err
}

// readManifest reads the manifest in object key.
func (r *Repository) readManifest(ctx context.Context, key string) (*manifest, error) {
	var data []byte
	for piece := 256 << 10; len(data) <= maxManifest; piece = min(4*piece, objectBytes) {
		data = slices.Grow(data, piece)
		n, err := r.patient().Get(ctx, key, int64(len(data)), data[len(data):len(data)+piece])
		if err != nil {
			return nil, err
		}
		data = data[:len(data)+n]
		if n < piece {
			break
		}
	}
	return decodeManifest(key, data)
}

// inventory has the size of each data object, by key.
type inventory map[string]int64

func (r *Repository) readInventory(ctx context.Context) (inventory, error) {
	// One listing for each run keeps the listings within their time limit.
	runs, err := r.patient().Directories(ctx, dataPrefix)
	if err != nil {
		return nil, err
	}
	sizes := inventory{}
	for _, run := range runs {
		isOwn := ownRun.MatchString(run)
		if mutant.Enabled(mutant.PruneDeletesForeign) {
			isOwn = true
		}
		if !isOwn {
			continue
		}
		objects, err := r.patient().List(ctx, dataPrefix+run+"/", "", 0)
		if err != nil {
			return nil, err
		}
		for _, o := range objects {
			isOwn := ownKey.MatchString(o.Key)
			if mutant.Enabled(mutant.PruneDeletesForeign) {
				isOwn = true
			}
			if isOwn {
				sizes[o.Key] = o.Size
			}
		}
	}
	return sizes, nil
}

// check returns an error if the object of c is missing or too short.
func (sizes inventory) check(c *backup.Chunk) error {
	switch size, found := sizes[c.Object]; {
	case !found:
		return damaged(c.Object, "it is missing")
	case size < c.At+c.Size:
		return damaged(c.Object, "it has %d bytes, not at least %d", size, c.At+c.Size)
	}
	return nil
}

// checkAll returns the first error of check for the chunks of m.
func (sizes inventory) checkAll(m *manifest) (err error) {
	m.chunks(func(t *backup.Topic, partition int, c *backup.Chunk) {
		if err == nil {
			err = inChunk(sizes.check(c), t.Name, partition, c)
		}
	})
	return err
}

// inChunk adds to err, which may be nil, the records that it affects.
func inChunk(err error, topic string, partition int, c *backup.Chunk) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%s-%d, offsets %d to %d: %w", topic, partition, c.Base, c.Next-1, err)
}
