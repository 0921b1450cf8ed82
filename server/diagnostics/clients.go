package diagnostics

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/highwater-log/highwater/core/event"
)

// Activity counts the traffic of one client connection. One goroutine may call its methods while any other adds to
// the counters or measures them.
type Activity struct {
	Requests, ProducedBytes, FetchedBytes atomic.Uint64

	origin atomic.Pointer[origin] // nil until the client is authenticated
	names  atomic.Pointer[names]  // nil until the first request
}

type origin struct {
	principal, host, listener string
	since                     time.Time
}

type names struct{ clientID, software, version string }

// maxNameBytes limits each name that a client chooses.
const maxNameBytes = 200

// Begin makes the connection of an authenticated client visible.
func (a *Activity) Begin(principal, host, listener string) {
	a.origin.Store(&origin{principal, host, listener, time.Now()})
}

// Named reports whether SetNames has been called.
func (a *Activity) Named() bool { return a.names.Load() != nil }

// SetNames records what a request says about its client. It keeps known software if the request names none.
func (a *Activity) SetNames(clientID, software, version string) {
	if old := a.names.Load(); old != nil && software == "" {
		software, version = old.software, old.version
	}
	a.names.Store(&names{shorten(clientID), shorten(software), shorten(version)})
}

// shorten returns a bounded copy of s that is valid UTF-8.
func shorten(s string) string {
	return strings.Clone(strings.ToValidUTF8(s[:min(len(s), maxNameBytes)], "?"))
}

// ClientKey identifies the connections that are reported together.
type ClientKey struct {
	Principal string `json:"principal"`
	ClientID  string `json:"client_id"`
	Software  string `json:"software"` // empty unless the client has sent it (KIP-511)
	Version   string `json:"software_version"`
	Host      string `json:"host"`
	Listener  string `json:"listener"`
}

// Client describes the connections of one client to one broker. Rates are per second.
type Client struct {
	ClientKey
	Connections   int     `json:"connections"`
	AgeSeconds    int64   `json:"age_seconds"` // of the oldest connection
	Requests      float64 `json:"requests_per_second"`
	ProducedBytes float64 `json:"produced_bytes_per_second"`
	FetchedBytes  float64 `json:"fetched_bytes_per_second"`
}

// Clients is the result for SubjectClients.
type Clients struct {
	Clients []Client `json:"clients"` // in the order of CompareClients
	// Connections counts the connections that match the filter, and Omitted the clients beyond its limit.
	Connections int `json:"connections"`
	Omitted     int `json:"omitted_clients"`
}

// MaxClients is the most clients that a broker lists.
const MaxClients = 10_000

func (k *ClientKey) matches(f *event.ClientFilter) bool {
	return (f.Principal == "" || f.Principal == k.Principal) && (f.ClientID == "" || shorten(f.ClientID) == k.ClientID)
}

// CompareClients orders clients by bytes and then by requests, the busiest first, and idle ones by name.
func CompareClients(a, b Client) int {
	return cmp.Or(
		cmp.Compare(b.ProducedBytes+b.FetchedBytes, a.ProducedBytes+a.FetchedBytes),
		cmp.Compare(b.Requests, a.Requests), cmp.Compare(a.Principal, b.Principal),
		cmp.Compare(a.ClientID, b.ClientID), cmp.Compare(a.Host, b.Host))
}

// counts is a reading of an Activity.
type counts struct{ requests, produced, fetched uint64 }

func (a *Activity) read() counts {
	return counts{a.Requests.Load(), a.ProducedBytes.Load(), a.FetchedBytes.Load()}
}

// measureClients reads the counters at both ends of the query's window. It misses a connection that is open at
// neither end.
func measureClients(ctx context.Context, connections func() []*Activity, q *Query) (*Clients, error) {
	begun, before := time.Now(), map[*Activity]counts{}
	for _, a := range connections() {
		before[a] = a.read()
	}
	if err := sleep(ctx, Window(q)); err != nil {
		return nil, err
	}
	for _, a := range connections() {
		if _, old := before[a]; !old {
			before[a] = counts{}
		}
	}
	return summarizeClients(before, time.Since(begun), &q.Filter), nil
}

func summarizeClients(before map[*Activity]counts, elapsed time.Duration, filter *event.ClientFilter) *Clients {
	result, index := &Clients{Clients: []Client{}}, map[ClientKey]int{}
	seconds := max(elapsed, time.Millisecond).Seconds()
	for a, old := range before {
		o, n := a.origin.Load(), cmp.Or(a.names.Load(), &names{})
		if o == nil {
			continue
		}
		key := ClientKey{shorten(o.principal), n.clientID, n.software, n.version, o.host, o.listener}
		if !key.matches(filter) {
			continue
		}
		if _, known := index[key]; !known {
			index[key] = len(result.Clients)
			result.Clients = append(result.Clients, Client{ClientKey: key})
		}
		c, now := &result.Clients[index[key]], a.read()
		result.Connections++
		c.Connections++
		c.AgeSeconds = max(c.AgeSeconds, int64(time.Since(o.since).Seconds()))
		c.Requests += float64(now.requests-old.requests) / seconds
		c.ProducedBytes += float64(now.produced-old.produced) / seconds
		c.FetchedBytes += float64(now.fetched-old.fetched) / seconds
	}
	slices.SortFunc(result.Clients, CompareClients)
	limit := MaxClients
	if filter.Limit > 0 {
		limit = min(filter.Limit, limit)
	}
	result.Omitted = max(len(result.Clients)-limit, 0)
	result.Clients = result.Clients[:len(result.Clients)-result.Omitted]
	return result
}
