package standby

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/highwater-log/highwater/server/schema"
)

const (
	requestTimeout   = 15 * time.Second
	parallelRequests = 8
	// maxResponseBytes holds the largest schema that the target accepts, and maxCatalogBytes limits all responses of
	// one pass.
	maxResponseBytes = 4 << 20
	maxCatalogBytes  = 64 << 20
)

var errNotFound = errors.New("not found")

// RemoteRegistry reads a registry that has Confluent's REST API. It uses only the requests that all such registries
// serve. It is meant for one pass.
type RemoteRegistry struct {
	base, userInfo string
	client         *http.Client
	received       atomic.Int64 // bytes
}

// NewRemoteRegistry returns a reader for the registry at a URL. userInfo is USER:PASSWORD, or "".
func NewRemoteRegistry(base, userInfo string, secure *tls.Config) *RemoteRegistry {
	return &RemoteRegistry{base: strings.TrimRight(base, "/"), userInfo: userInfo, client: &http.Client{
		Timeout:       requestTimeout,
		Transport:     &http.Transport{TLSClientConfig: secure, MaxIdleConnsPerHost: parallelRequests},
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}}
}

// Close closes the connections.
func (r *RemoteRegistry) Close() { r.client.CloseIdleConnections() }

// get decodes a response into v. Its errors quote no response, because the URL may be that of any other service.
func (r *RemoteRegistry) get(ctx context.Context, path string, v any) error {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, r.base+path, nil)
	if err != nil {
		return err
	}
	if user, password, ok := strings.Cut(r.userInfo, ":"); ok {
		req.SetBasicAuth(user, password)
	}
	resp, err := r.client.Do(req)
	if err != nil {
		return err
	}
	defer func() { _ = resp.Body.Close() }() // The body has been read, or is not needed.

	body, err := io.ReadAll(io.LimitReader(resp.Body, maxResponseBytes+1))
	total := r.received.Add(int64(len(body)))
	switch status := resp.StatusCode; {
	case err != nil:
	case status == http.StatusNotFound:
		err = errNotFound
	case status == http.StatusUnauthorized, status == http.StatusForbidden:
		err = fmt.Errorf("status %d: set basic.auth.user.info with highwater mirror alter --source-config", status)
	case status != http.StatusOK:
		err = fmt.Errorf("status %d", status)
	case len(body) > maxResponseBytes || total > maxCatalogBytes:
		err = fmt.Errorf("a response exceeds %d bytes, or all of them %d", maxResponseBytes, maxCatalogBytes)
	case json.Unmarshal(body, v) != nil:
		err = errors.New("the response is not that of a schema registry")
	}
	if err != nil {
		return fmt.Errorf("GET %s%s: %w", r.base, path, err)
	}
	return nil
}

// getOptional is get for something that may not exist, in which case it leaves v alone.
func (r *RemoteRegistry) getOptional(ctx context.Context, path string, v any) error {
	if err := r.get(ctx, path, v); !errors.Is(err, errNotFound) {
		return err
	}
	return nil
}

// Catalog reads all versions, including softly deleted ones, and the compatibility levels.
func (r *RemoteRegistry) Catalog(ctx context.Context) (*schema.Catalog, error) {
	var subjects []string
	if err := r.get(ctx, "/subjects?deleted=true", &subjects); err != nil {
		return nil, err
	}
	var mu sync.Mutex
	catalog := &schema.Catalog{Levels: map[string]string{}}
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(parallelRequests)
	for _, subject := range append(subjects, "") {
		group.Go(func() error {
			found, level, err := r.readSubject(ctx, subject)
			mu.Lock()
			defer mu.Unlock()
			catalog.Versions = append(catalog.Versions, found...)
			if level != "" {
				catalog.Levels[subject] = level
			}
			return err
		})
	}
	return catalog, group.Wait()
}

// readSubject returns the versions and the own compatibility level of a subject, or the default level for "".
func (r *RemoteRegistry) readSubject(ctx context.Context, subject string) (found []schema.Version, _ string, _ error) {
	var config struct{ CompatibilityLevel string }
	err := r.getOptional(ctx, strings.TrimSuffix("/config/"+url.PathEscape(subject), "/"), &config)
	if err != nil || subject == "" {
		return nil, config.CompatibilityLevel, err
	}

	path := "/subjects/" + url.PathEscape(subject) + "/versions"
	var all, live []int
	if err := r.get(ctx, path+"?deleted=true", &all); err != nil {
		return nil, "", err
	}
	if err := r.getOptional(ctx, path, &live); err != nil {
		return nil, "", err
	}
	for _, number := range all {
		var v schema.Version
		if err := r.get(ctx, path+"/"+strconv.Itoa(number)+"?deleted=true", &v); err != nil {
			return nil, "", err
		}
		v.Subject, v.Number, v.Deleted = subject, number, !slices.Contains(live, number)
		found = append(found, v)
	}
	return found, config.CompatibilityLevel, nil
}
