package sasl

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"sync/atomic"
	"time"

	"github.com/go-jose/go-jose/v4"

	"github.com/highwater-log/highwater/server/blocking"
	"github.com/highwater-log/highwater/server/config"
	"github.com/highwater-log/highwater/server/textfile"
)

// Limits on fetching a key set. The interval keeps clients from flooding the identity provider.
const (
	maxKeySetBytes = 1 << 20
	fetchTimeout   = 5 * time.Second
	fetchInterval  = time.Second
	// staleKeyWait is how long a token with a known key waits for a refresh.
	staleKeyWait = time.Second
	// retryInterval is the time between fetches after a failure, if no client causes one.
	retryInterval = 10 * time.Second
	// maxLoggedKeys limits the warnings about one key set.
	maxLoggedKeys = 10
)

// keyCache caches a JSON Web Key Set (RFC 7517). While the source fails, the last keys stay in use.
type keyCache struct {
	settings *config.Security
	log      *slog.Logger
	current  atomic.Pointer[keySet]

	fetches   blocking.Call[error]
	attempted atomic.Pointer[time.Time] // end of the last fetch
}

type keySet struct {
	keys     []jose.JSONWebKey
	unusable map[string]string // by key ID, why a key was left out
	fetched  time.Time
}

// withID returns the keys with an ID, or all keys if id is empty. s may be nil.
func (s *keySet) withID(id string) []jose.JSONWebKey {
	switch {
	case s == nil:
		return nil
	case id == "":
		return s.keys
	}
	return (&jose.JSONWebKeySet{Keys: s.keys}).Key(id)
}

// find returns the candidate keys for a token, after a refresh if they are unknown or stale.
func (c *keyCache) find(ctx context.Context, id string) ([]jose.JSONWebKey, error) {
	set, wait := c.current.Load(), fetchTimeout
	if keys := set.withID(id); len(keys) > 0 {
		if time.Since(set.fetched) < c.settings.JWKSRefresh {
			return keys, nil
		}
		wait = staleKeyWait
	}
	err := c.refresh(ctx, fetchInterval, wait)
	set = c.current.Load()
	keys := set.withID(id)
	if len(keys) == 0 && err != nil {
		return nil, fmt.Errorf("%w: %w", errUnavailable, err)
	}
	if len(keys) == 0 && set != nil && set.unusable[id] != "" {
		return nil, fmt.Errorf("the token's key %.100q from %s is unusable: %s", id, config.JWKSURL, set.unusable[id])
	}
	return keys, nil
}

var errNoResponse = errors.New(config.JWKSURL + ": no response")

// refresh fetches the keys unless a fetch has ended within interval, and returns the error of the latest fetch. It
// waits until the fetch has run for wait.
func (c *keyCache) refresh(ctx context.Context, interval, wait time.Duration) error {
	if at := c.attempted.Load(); at != nil && time.Since(*at) < interval {
		return c.fetches.State().Last
	}
	err, finished := c.fetches.Do(ctx, wait, func() error {
		// A client that is about to time out must not be able to fail the refresh for the others.
		err := c.load(context.WithoutCancel(ctx))
		if err != nil {
			c.log.Warn("cannot refresh the keys that sign tokens", "error", err)
		}
		c.attempted.Store(new(time.Now()))
		return err
	})
	if !finished {
		return errNoResponse
	}
	return err
}

// FetchKeys fetches the keys that sign tokens, unless a fetch has just ended. Problem has the outcome.
func (a *Authenticator) FetchKeys(ctx context.Context) {
	if a.keys != nil {
		_ = a.keys.refresh(ctx, fetchInterval, fetchTimeout) // Problem reports a failure.
	}
}

// Problem returns why the latest fetch of the keys that sign tokens has failed or hangs, or "". After a failure it
// starts other fetches, so that a recovery is noticed without a client. It does not wait.
func (a *Authenticator) Problem() string {
	if a.keys == nil {
		return ""
	}
	switch state := a.keys.fetches.State(); {
	case state.Running && state.Age >= fetchTimeout:
		return errNoResponse.Error()
	case state.Last != nil:
		_ = a.keys.refresh(context.Background(), retryInterval, 0) // a later call sees the result
		if request, ok := errors.AsType[*url.Error](state.Last); ok {
			return fmt.Sprintf("%s: %v", config.JWKSURL, request.Err) // the URL may hold a secret
		}
		return state.Last.Error()
	}
	if set := a.keys.current.Load(); set != nil && len(set.keys) == 0 {
		_ = a.keys.refresh(context.Background(), retryInterval, 0) // a later call sees the result
		return config.JWKSURL + ": the key set has no usable key"
	}
	return ""
}

func (c *keyCache) load(ctx context.Context) error {
	var document struct{ Keys []map[string]any }
	text, err := c.fetch(ctx)
	if err == nil && (json.Unmarshal(text, &document) != nil || document.Keys == nil) {
		err = errors.New("the content is not a JSON Web Key Set of at most 1 MiB")
	}
	if err != nil {
		return fmt.Errorf("%s: %w", config.JWKSURL, err)
	}
	set := &keySet{fetched: time.Now(), unusable: map[string]string{}}
	for _, fields := range document.Keys {
		id, _ := fields["kid"].(string)
		if fields["use"] == "enc" {
			continue
		}
		key, err := parseKey(fields)
		if err != nil { // RFC 7517, section 5: the other keys stay usable
			set.unusable[id] = err.Error()
			continue
		}
		set.keys = append(set.keys, key)
	}
	if old := c.current.Swap(set); old == nil || !maps.Equal(old.unusable, set.unusable) {
		c.logUnusable(set)
	}
	return nil
}

func (c *keyCache) logUnusable(set *keySet) {
	ids := slices.Sorted(maps.Keys(set.unusable))
	for _, id := range ids[:min(len(ids), maxLoggedKeys)] {
		c.log.Warn("ignoring an unusable key from "+config.JWKSURL+": tokens that it signs are rejected until the "+
			"identity provider corrects it", "kid", fmt.Sprintf("%.100s", id), "error", set.unusable[id])
	}
}

func (c *keyCache) fetch(ctx context.Context) ([]byte, error) {
	if c.settings.JWKS.Scheme == "file" {
		return textfile.Read(c.settings.JWKS.Path, maxKeySetBytes)
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, c.settings.JWKS.String(), nil)
	if err != nil {
		return nil, err
	}
	client := &http.Client{Timeout: fetchTimeout, CheckRedirect: func(next *http.Request, via []*http.Request) error {
		if len(via) > 3 || req.URL.Scheme == "https" && next.URL.Scheme != "https" {
			return http.ErrUseLastResponse
		}
		return nil
	}}
	client.Transport, err = keyServerTransport(c.settings.JWKSTruststore)
	if err != nil {
		return nil, err
	}
	resp, err := client.Do(req)
	if err != nil {
		return nil, errors.Unwrap(err) // The outer error quotes the URL, whose query may hold a secret.
	}
	defer func() { _ = resp.Body.Close() }() // only read from
	if resp.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("HTTP status %s", resp.Status)
	}
	return io.ReadAll(io.LimitReader(resp.Body, maxKeySetBytes))
}
