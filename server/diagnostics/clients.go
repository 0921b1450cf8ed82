package diagnostics

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"sync"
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
	Connections   int     `json:"connections"` // that were open during the window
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

// measurement adds up the traffic of the connections during one query's window.
type measurement struct {
	filter  *event.ClientFilter
	begun   time.Time
	before  map[*Activity]counts // of the connections that were open at the start
	totals  map[ClientKey]*Client
	omitted int // connections of the clients beyond maxMeasured
}

// maxMeasured limits the clients of a measurement, whose names anyone can vary with each connection.
const maxMeasured = 10 * MaxClients

// measurements are those in progress.
type measurements struct {
	mu     sync.Mutex
	active []*measurement
}

// ConnectionClosed counts a connection for the queries in progress. Sources.Connections must no longer return it.
func (s *Service) ConnectionClosed(a *Activity) {
	s.measurements.mu.Lock()
	defer s.measurements.mu.Unlock()
	for _, m := range s.measurements.active {
		m.add(a)
	}
}

// measureClients counts the traffic of every connection that is open during the query's window.
func (s *Service) measureClients(ctx context.Context, q *Query) (*Clients, error) {
	all := &s.measurements
	m := &measurement{filter: &q.Filter, before: map[*Activity]counts{}, totals: map[ClientKey]*Client{}}
	all.mu.Lock()
	m.begun = time.Now()
	for _, a := range s.sources.Connections() {
		m.before[a] = a.read()
	}
	all.active = append(all.active, m)
	all.mu.Unlock()

	err := sleep(ctx, Window(q))

	all.mu.Lock()
	all.active = slices.DeleteFunc(all.active, func(other *measurement) bool { return other == m })
	open := s.sources.Connections()
	all.mu.Unlock()
	for _, a := range open {
		m.add(a)
	}
	return m.summarize(time.Since(m.begun)), err
}

// add adds what a connection has done since the start. One that began to close just before has no earlier reading.
func (m *measurement) add(a *Activity) {
	o, n := a.origin.Load(), cmp.Or(a.names.Load(), &names{})
	old, wasOpen := m.before[a]
	if o == nil || !wasOpen && o.since.Before(m.begun) {
		return
	}
	key := ClientKey{shorten(o.principal), n.clientID, n.software, n.version, o.host, o.listener}
	switch {
	case !key.matches(m.filter):
		return
	case m.totals[key] != nil:
	case len(m.totals) == maxMeasured:
		m.omitted++
		return
	default:
		m.totals[key] = &Client{ClientKey: key}
	}
	c, now := m.totals[key], a.read()
	c.Connections++
	c.AgeSeconds = max(c.AgeSeconds, int64(time.Since(o.since).Seconds()))
	c.Requests += float64(now.requests - old.requests)
	c.ProducedBytes += float64(now.produced - old.produced)
	c.FetchedBytes += float64(now.fetched - old.fetched)
}

func (m *measurement) summarize(elapsed time.Duration) *Clients {
	result, seconds := &Clients{Clients: []Client{}, Connections: m.omitted}, max(elapsed, time.Millisecond).Seconds()
	for _, c := range m.totals {
		c.Requests /= seconds
		c.ProducedBytes /= seconds
		c.FetchedBytes /= seconds
		result.Clients = append(result.Clients, *c)
		result.Connections += c.Connections
	}
	slices.SortFunc(result.Clients, CompareClients)
	limit := MaxClients
	if m.filter.Limit > 0 {
		limit = min(m.filter.Limit, limit)
	}
	result.Omitted = m.omitted + max(len(result.Clients)-limit, 0)
	result.Clients = result.Clients[:min(len(result.Clients), limit)]
	return result
}
