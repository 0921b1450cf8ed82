package standby

import (
	"cmp"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/highwater-log/highwater/server/retry"
	"github.com/highwater-log/highwater/server/schema"
)

const (
	requestTimeout   = 15 * time.Second
	retryFor         = 30 * time.Second // for each request
	parallelRequests = 8
	schemasPerPage   = 50
	// maxResponseBytes holds the largest schema that the target accepts, and maxCatalogBytes limits all responses of
	// one pass.
	maxResponseBytes = 4 << 20
	maxCatalogBytes  = 64 << 20
)

var errNotFound = errors.New("not found")

// After a registry has refused a request for its rate, it gets at most 25 a second for pacedFor. That leaves two thirds
// of Confluent Cloud's limit to the source's applications.
const (
	pacedPause = parallelRequests * time.Second / 25
	pacedFor   = time.Hour
)

// Pace remembers for all passes until when, in Unix seconds, a registry needs a pause before each request.
type Pace struct{ until atomic.Int64 }

// RemoteRegistry reads a registry that has Confluent's REST API. Unless that has contexts, aliases or GUIDs, it uses
// only the requests that all such registries serve. It is meant for one pass.
type RemoteRegistry struct {
	base, userInfo string
	client         *http.Client
	pace           *Pace
	received       atomic.Int64 // bytes

	mu        sync.Mutex // guards remainder
	remainder Remainder
}

// NewRemoteRegistry returns a reader for the registry at a URL. userInfo is USER:PASSWORD, or "".
func NewRemoteRegistry(base, userInfo string, secure *tls.Config, pace *Pace) *RemoteRegistry {
	return &RemoteRegistry{base: strings.TrimRight(base, "/"), userInfo: userInfo, pace: pace, client: &http.Client{
		Timeout:       requestTimeout,
		Transport:     &http.Transport{TLSClientConfig: secure, MaxIdleConnsPerHost: parallelRequests},
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}}
}

// Close closes the connections.
func (r *RemoteRegistry) Close() { r.client.CloseIdleConnections() }

// get decodes a response into v. Its errors quote no response, because the URL may be that of any other service.
func (r *RemoteRegistry) get(ctx context.Context, path string, v any) error {
	isTransient := func(err error) bool {
		if status, ok := errors.AsType[*retry.StatusError](err); ok { // A registry without modes may always fail there.
			return status.Status != http.StatusInternalServerError || !strings.HasPrefix(path, "/mode")
		}
		_, isNetwork := errors.AsType[*url.Error](err)
		return isNetwork && r.received.Load() > 0 // Before the first response, the URL may be wrong.
	}
	return retry.Policy{For: retryFor}.Do(ctx, isTransient, func() error { return r.getOnce(ctx, path, v) })
}

func (r *RemoteRegistry) getOnce(ctx context.Context, path string, v any) error {
	if time.Now().Unix() < r.pace.until.Load() {
		_ = retry.Sleep(ctx, pacedPause) // The request reports the end of ctx.
	}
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
	case retry.CheckStatus(resp) != nil:
		if status == http.StatusTooManyRequests {
			r.pace.until.Store(time.Now().Add(pacedFor).Unix())
		}
		err = retry.CheckStatus(resp)
	case status == http.StatusNotFound && !json.Valid(body) && subjectPath.MatchString(path):
		// A proxy without servers answers so. The subject's versions and settings would seem to be deleted.
		err = &retry.StatusError{Status: status}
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

// subjectPath matches the paths that every registry serves, with a JSON error for an unknown name.
var subjectPath = regexp.MustCompile(`^/(subjects|config)/`)

// getOptional is get for something that may not exist, in which case it leaves v alone.
func (r *RemoteRegistry) getOptional(ctx context.Context, path string, v any) error {
	if err := r.get(ctx, path, v); !errors.Is(err, errNotFound) {
		return err
	}
	return nil
}

// inspected is a response, and the fields that decoding it has dropped.
type inspected[T any] struct {
	value   T
	unknown []string
}

func (i *inspected[T]) UnmarshalJSON(text []byte) error {
	i.unknown = schema.UnknownFields[T](text)
	return json.Unmarshal(text, &i.value)
}

// describeScope names a subject or a context in messages.
func describeScope(name string) string {
	if name == "" {
		return "the default context"
	}
	return fmt.Sprintf("%.100q", name)
}

// readSettings returns the settings of a subject or a context. query is "" or starts with "?".
func (r *RemoteRegistry) readSettings(ctx context.Context, name, query string) (schema.Settings, error) {
	var response inspected[struct {
		schema.Settings
		OtherLevel string `json:"compatibility"` // the key in requests, which a registry may repeat
	}]
	err := r.getOptional(ctx, strings.TrimSuffix("/config/"+url.PathEscape(name), "/")+query, &response)
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, field := range response.unknown {
		r.remainder.Fields = append(r.remainder.Fields,
			fmt.Sprintf("the setting %.100q of %s", field, describeScope(name)))
	}
	settings := response.value.Settings
	settings.Level = cmp.Or(settings.Level, response.value.OtherLevel)
	return settings, err
}

// readMode adds the mode of a subject or a context to the remainder. A registry without modes can still be copied.
func (r *RemoteRegistry) readMode(ctx context.Context, name string) {
	var response struct{ Mode string }
	err := r.getOptional(ctx, strings.TrimSuffix("/mode/"+url.PathEscape(name), "/"), &response)
	r.mu.Lock()
	defer r.mu.Unlock()
	// The least error is kept, so that the status does not change with the order of the requests.
	if old := r.remainder.ModesErr; err != nil && (old == nil || err.Error() < old.Error()) {
		r.remainder.ModesErr = err
	}
	if response.Mode != "" && response.Mode != "READWRITE" {
		r.remainder.Modes = append(r.remainder.Modes, fmt.Sprintf("%.20s for %s", response.Mode, describeScope(name)))
	}
}

// accept returns a version of a subject, and adds the unknown fields of its references, metadata and rules to the
// remainder. Other fields of a response, such as its timestamp, are not part of the schema.
func (r *RemoteRegistry) accept(subject string, v inspected[schema.Version]) schema.Version {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, field := range v.unknown {
		if strings.Contains(field, ".") {
			r.remainder.Fields = append(r.remainder.Fields,
				fmt.Sprintf("the field %.100q in versions of %s", field, describeScope(subject)))
		}
	}
	return v.value
}

// Catalog reads all versions, including softly deleted ones, and the settings of their subjects and contexts.
func (r *RemoteRegistry) Catalog(ctx context.Context) (*schema.Catalog, error) {
	var subjects []string
	if err := r.get(ctx, "/subjects?deleted=true", &subjects); err != nil {
		return nil, err
	}
	contexts := map[string]bool{"": true}
	for _, subject := range subjects {
		contexts[schema.ContextOf(subject)] = true
	}
	var mu sync.Mutex
	catalog := &schema.Catalog{Settings: map[string]schema.Settings{}}
	group, groupCtx := errgroup.WithContext(ctx)
	group.SetLimit(parallelRequests)
	for _, subject := range slices.AppendSeq(subjects, maps.Keys(contexts)) {
		group.Go(func() error {
			r.readMode(groupCtx, subject)
			found, settings, err := r.readSubject(groupCtx, subject)
			mu.Lock()
			defer mu.Unlock()
			catalog.Versions = append(catalog.Versions, found...)
			catalog.Settings[subject] = settings
			return err
		})
	}
	err := group.Wait()
	// A registry that is recent enough to report GUIDs also lists aliases, in pages.
	if err == nil && len(catalog.Versions) > 0 && catalog.Versions[0].GUID != (schema.GUID{}) {
		err = r.readAliases(ctx, catalog.Settings)
	}
	return catalog, err
}

// readAliases adds the aliases that have no versions, and which the list of subjects therefore lacks.
func (r *RemoteRegistry) readAliases(ctx context.Context, settings map[string]schema.Settings) error {
	const path = "/schemas?aliases=true&latestOnly=true&subjectPrefix=" + schema.AllContexts + "&offset=%d&limit=%d"
	for offset := 0; ; offset += schemasPerPage {
		var page []struct{ Aliases []string }
		if err := r.getOptional(ctx, fmt.Sprintf(path, offset, schemasPerPage), &page); err != nil {
			return err
		}
		for _, s := range page {
			for _, alias := range s.Aliases {
				own, err := r.readSettings(ctx, alias, "")
				if err != nil {
					return err
				}
				settings[alias] = own
			}
		}
		if len(page) != schemasPerPage {
			return nil
		}
	}
}

// readBehindAlias returns the versions that a subject had before it became an alias. Records still have their IDs.
func (r *RemoteRegistry) readBehindAlias(ctx context.Context, subject string) (all []schema.Version, _ error) {
	var listed []inspected[schema.Version]
	var live []schema.Version
	path := "/schemas?subjectPrefix=" + url.QueryEscape(subject)
	if err := cmp.Or(r.get(ctx, path+"&deleted=true", &listed), r.get(ctx, path, &live)); err != nil {
		return nil, err
	}
	for _, v := range listed {
		if v.value.Subject == subject {
			all = append(all, r.accept(subject, v))
		}
	}
	for i := range all {
		all[i].Deleted = !slices.ContainsFunc(live, func(v schema.Version) bool {
			return v.Subject == subject && v.Number == all[i].Number
		})
	}
	return all, nil
}

// readSubject returns the versions and the own settings of a subject. For a context it returns the effective settings,
// because registries differ in what a context inherits.
func (r *RemoteRegistry) readSubject(
	ctx context.Context, subject string,
) (found []schema.Version, settings schema.Settings, err error) {
	if schema.ContextOf(subject) == subject {
		settings, err = r.readSettings(ctx, subject, "?defaultToGlobal=true")
		return nil, settings, err
	}
	settings, err = r.readSettings(ctx, subject, "")
	if err != nil {
		return nil, settings, err
	}
	if settings.Alias != "" { // The registry would answer with the versions of the other subject.
		found, err := r.readBehindAlias(ctx, subject)
		return found, settings, err
	}

	path := "/subjects/" + url.PathEscape(subject) + "/versions"
	var all, live []int
	if err := r.get(ctx, path+"?deleted=true", &all); err != nil {
		return nil, settings, err
	}
	if err := r.getOptional(ctx, path, &live); err != nil {
		return nil, settings, err
	}
	for _, number := range all {
		var response inspected[schema.Version]
		if err := r.get(ctx, path+"/"+strconv.Itoa(number)+"?deleted=true", &response); err != nil {
			return nil, settings, err
		}
		v := r.accept(subject, response)
		v.Subject, v.Number, v.Deleted = subject, number, !slices.Contains(live, number)
		found = append(found, v)
	}
	return found, settings, nil
}
