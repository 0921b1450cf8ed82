package soak

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/highwater-log/highwater/server/systest/harness/process"
	"github.com/highwater-log/highwater/server/systest/harness/target"
)

// mustBeZero lists the metrics that show damage or divergence.
var mustBeZero = strings.Fields(`replica_mismatches_total replicas_stopped_total replica_unclean_truncations_total
	scrub_damage_found_total read_verification_failures_total tier_bad_objects_total compaction_failures_total
	disk_failed mirror_stopped_partitions`)

// mustBePositive lists the metrics that show background work which clients cannot see.
var mustBePositive = strings.Fields(`compaction_removed_records_total tier_uploaded_bytes_total
	tier_downloaded_bytes_total scrubbed_bytes_total user_throttled_seconds_total group_lag_offsets`)

// metrics is one scrape. Series are summed by name, without the prefix highwater_. A series with labels is also there
// under its full name.
type metrics map[string]float64

// neededMiB returns the resident memory without the read cache and the free buffers. Those take what the budget leaves,
// so they would grow without a leak, and shrink to hide one.
func (m metrics) neededMiB() float64 {
	return (m["process_resident_memory_bytes"] - m["read_cache_bytes"] - m[`buffer_bytes{state="free"}`]) / (1 << 20)
}

// allocatedBytes is the key in metrics of the space that a broker's files take. The test measures that itself.
const allocatedBytes = "allocated bytes"

// activity says whether the writers run during a sample.
type activity uint8

const (
	busy activity = iota
	idle
)

// resource is something that a broker could leak.
type resource struct {
	name  string
	value func(metrics) float64
	when  activity
	// slack is the growth that is allowed in addition to maxGrowth.
	slack float64
}

// maxGrowth is the factor by which a resource may grow between the third and fourth tenths of a run and the last two.
const maxGrowth = 1.1

var resources = []resource{
	{"memory MiB", metrics.neededMiB, busy, 8},
	// Under load, most of the heap is pooled buffers, whose number follows the roles that the broker has at the moment.
	{"heap MiB", func(m metrics) float64 { return m["go_gc_heap_live_bytes"] / (1 << 20) }, idle, 2},
	{"goroutines", func(m metrics) float64 { return m["go_goroutines"] }, busy, 10},
	{"files", func(m metrics) float64 { return m["process_open_fds"] }, busy, 10},
	// The slack covers the replicas that reassignments add to a broker and remove from it.
	{"disk MiB", func(m metrics) float64 { return m[allocatedBytes] / (1 << 20) }, busy, 128},
}

// minDuration is the shortest run in which brokers reach a steady state by its third tenth.
const minDuration = 30 * time.Minute

// monitor scrapes the brokers, and watches the workloads' progress.
type monitor struct {
	*soak
	nextIdle time.Duration // since begun: the start of the first period that has no idle sample

	mu       sync.Mutex
	samples  map[*broker][][10][]float64 // by index in resources, then by tenth of the run
	positive map[string]bool
}

func (s *soak) startMonitor() *monitor {
	m := &monitor{soak: s, samples: map[*broker][][10][]float64{}, positive: map[string]bool{}}
	for _, b := range s.all() {
		m.samples[b] = make([][10][]float64, len(resources))
	}
	for _, b := range s.all() {
		s.writers.repeat(b.name, 3*time.Second, func(ctx context.Context) error { return m.scrape(ctx, b, busy) })
	}
	s.writers.repeat("progress", time.Minute, func(context.Context) error {
		report("%s %s; broker 1: %s", time.Since(s.begun).Round(time.Minute), s.progress(),
			strings.Join(strings.Fields(m.row(s.brokers[0], m.tenth())), " "))
		for _, c := range s.counters {
			for p := range c.changed {
				if age := time.Since(time.Unix(c.changed[p].Load(), 0)); age > timeout {
					return fmt.Errorf("%s has not advanced in partition %d for %s", c.name, p, age.Round(time.Second))
				}
			}
		}
		return nil
	})
	return m
}

// idleSamples is how often a run pauses its writers, and settleTime is how long the readers then get to catch up.
const (
	idleSamples = 20
	settleTime  = 3 * time.Second
)

// sampleIdleIfDue pauses the writers and samples the resources that need an idle broker. It first saves a debug bundle,
// for which the brokers collect their garbage. The profiles in the bundles show what has grown if checkGrowth fails.
func (m *monitor) sampleIdleIfDue() {
	period := m.duration / idleSamples
	if time.Since(m.begun) < m.nextIdle+period/2 {
		return
	}
	m.nextIdle += period
	resume := m.writers.pause()
	defer resume()
	target.Sleep(m.ctx, settleTime)
	for _, b := range []*broker{m.brokers[0], m.mirror} {
		m.await(func() error {
			name := fmt.Sprintf("bundle-%s-%05.0fs.tar.gz", b.name, time.Since(m.begun).Seconds())
			_, err := m.try(b, "debug bundle %s --cpu-profile 0", filepath.Join(m.dir, name))
			return err
		})
	}
	for _, b := range m.all() {
		m.abortOn(m.scrape(m.ctx, b, idle))
	}
}

func (m *monitor) tenth() int { return min(int(10*time.Since(m.begun)/m.duration), 9) }

func (m *monitor) scrape(ctx context.Context, b *broker, now activity) error {
	status, page, err := m.send(ctx, "admin", b.url+"/metrics", nil)
	if err != nil || status != http.StatusOK {
		return nil // the broker is down
	}
	scraped := metrics{allocatedBytes: float64(process.DiskUse(strings.Split(b.Data, ",")...))}
	for line := range strings.Lines(string(page)) {
		space := strings.LastIndexByte(line, ' ')
		value, err := strconv.ParseFloat(strings.TrimSpace(line[space+1:]), 64)
		if err != nil {
			continue
		}
		series := strings.TrimPrefix(line[:space], "highwater_")
		scraped[series] = value
		if name, _, hasLabels := strings.Cut(series, "{"); hasLabels {
			scraped[name] += value
		}
	}
	for _, name := range mustBeZero {
		if scraped[name] != 0 {
			return fmt.Errorf("highwater_%s is %v", name, scraped[name])
		}
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, name := range mustBePositive {
		m.positive[name] = m.positive[name] || scraped[name] > 0
	}
	for i, r := range resources {
		if r.when == now {
			tenth := &m.samples[b][i][m.tenth()]
			*tenth = append(*tenth, r.value(scraped))
		}
	}
	return nil
}

// usage returns a broker's median use of resources[i] from one tenth up to another, or 0 without samples.
func (m *monitor) usage(b *broker, i, from, to int) float64 {
	m.mu.Lock()
	defer m.mu.Unlock()
	values := slices.Concat(m.samples[b][i][from:to]...)
	slices.Sort(values)
	if len(values) == 0 {
		return 0
	}
	return values[(len(values)-1)/2]
}

func (m *monitor) row(b *broker, tenth int) (text string) {
	for i, r := range resources {
		text += fmt.Sprintf(" %s %.1f", r.name, m.usage(b, i, tenth, tenth+1))
	}
	return text
}

func (m *monitor) printTable() {
	report("%-22s%7d%7d%7d%7d%7d%7d%7d%7d%7d%7d", "tenth of the run", 1, 2, 3, 4, 5, 6, 7, 8, 9, 10)
	for _, b := range m.all() {
		for i, r := range resources {
			line := fmt.Sprintf("%-10s%-12s", b.name, r.name)
			for tenth := range 10 {
				line += fmt.Sprintf("%7.1f", m.usage(b, i, tenth, tenth+1))
			}
			report("%s", line)
		}
	}
}

// checkActivity returns an error if a workload or a kind of background work has done nothing.
func (m *monitor) checkActivity() (err error) {
	for _, c := range m.counters {
		if c.total.Load() == 0 {
			err = errors.Join(err, fmt.Errorf("the workload %s has completed nothing", c.name))
		}
	}
	for _, name := range mustBePositive {
		if !m.positive[name] {
			err = errors.Join(err, fmt.Errorf("highwater_%s was never positive", name))
		}
	}
	return err
}

// checkGrowth returns an error if broker 1 uses more of a resource at the end of the run than early in it.
func (m *monitor) checkGrowth() (err error) {
	if m.duration < minDuration {
		report("growth was not checked: that needs a run of %s", minDuration)
		return nil
	}
	for i, r := range resources {
		early, late := m.usage(m.brokers[0], i, 2, 4), m.usage(m.brokers[0], i, 8, 10)
		limit := early*maxGrowth + r.slack
		report("broker 1, %s: %.1f early, %.1f late, limit %.1f", r.name, early, late, limit)
		if late > limit || late == 0 {
			err = errors.Join(err, fmt.Errorf("broker 1, %s: %.1f has become %.1f", r.name, early, late))
		}
	}
	return err
}
