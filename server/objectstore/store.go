// Package objectstore gives tiered storage its object store: an S3 bucket or a directory.
//
//	OpObject effect --> Executor --> Store --> S3 or file system; the result returns as an event
//
// It makes no decisions: core/log/tier chooses the keys, verifies the content and repeats what failed. Every error
// names the operation, the object and, where it is known, the remedy.
package objectstore

import (
	"context"
	"errors"
	"net/url"
	"path/filepath"
	"strings"
	"time"

	"github.com/highwater-log/highwater/core/event"
)

// Store is a flat set of immutable objects. Keys are relative to its URL. It is safe for concurrent use, and does not
// access a caller's buffer after returning.
type Store interface {
	// Get fills dst with the bytes of key from offset, or with as many as exist. A missing object is ErrNotFound.
	Get(ctx context.Context, key string, offset int64, dst []byte) (n int, err error)
	// Put stores data atomically and durably, and verifies that it arrived intact.
	Put(ctx context.Context, key string, data []byte, options PutOptions) error
	// List returns up to limit objects under the directory prefix, or all if limit is 0. after is "", or a key in that
	// directory that the results follow.
	List(ctx context.Context, prefix, after string, limit int) ([]event.ObjectInfo, error)
	// Directories returns the names of the directories directly under prefix.
	Directories(ctx context.Context, prefix string) ([]string, error)
	// Delete removes up to 1000 objects, which need not exist.
	Delete(ctx context.Context, keys []string) error
}

// PutOptions modify a Put.
type PutOptions struct {
	// IfAbsent keeps an existing object, and the call then succeeds. Some stores ignore it; see Probe.
	IfAbsent bool
	// Spread is how long the call should take, so that it uses the processors evenly. A directory ignores it.
	Spread time.Duration
}

// ErrNotFound is wrapped by the error for a missing object. A missing bucket or root directory is another error.
var ErrNotFound = errors.New("no such object")

// ErrUnavailable matches the errors that may pass by themselves: the store is overloaded, or has stopped responding.
var ErrUnavailable = errors.New("the store is unavailable")

// unavailableError makes an error match ErrUnavailable, and keeps its text.
type unavailableError struct{ error }

func (e unavailableError) Unwrap() []error { return []error{e.error, ErrUnavailable} }

// Config locates a Store.
type Config struct {
	URL      string // s3://BUCKET/PREFIX or file:///DIRECTORY
	Endpoint string // of an S3-compatible server; "" for the environment's, or Amazon S3
	Region   string // "" for the environment's, or to ask the server
}

// Open validates c and returns its Store. It does not contact the store.
func Open(c Config) (Store, error) {
	u, err := url.Parse(c.URL)
	switch {
	case err != nil || u.User != nil || u.RawQuery != "" || u.Fragment != "":
	case u.Scheme == "file" && u.Host == "" && filepath.IsAbs(u.Path):
		return &directory{root: filepath.Clean(u.Path), deadlines: deadlines{timeout: attemptTimeout}}, nil
	case u.Scheme == "s3" && u.Host != "" && !strings.Contains(u.Host, ":"):
		return openS3(c, u.Host, strings.Trim(u.Path, "/"))
	}
	// The URL may hold a secret, so the error does not quote it.
	return nil, errors.New("the URL must be s3://BUCKET/PREFIX or file:///DIRECTORY, without credentials or options")
}
