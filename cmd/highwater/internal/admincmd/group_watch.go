package admincmd

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"math"
	"sync"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/cmd/highwater/internal/cli"
	"github.com/highwater-log/highwater/server/admin"
	"github.com/highwater-log/highwater/server/admin/groups"
)

const (
	minWatchInterval = 100 * time.Millisecond
	// trendWindow spans several of the commits that clients make every five seconds.
	trendWindow = 30 * time.Second
	watchRow    = "%-8s  %-19s  %7v  %10s  %9s  %9s  %-14s  %9s  %s"
)

// lagSample is one line of `group describe --watch`.
type lagSample struct {
	Time    time.Time `json:"time"`
	Group   string    `json:"group"`
	State   string    `json:"state"`
	Members int       `json:"members"`
	groups.Lag
	Change *float64 `json:"lag_change_per_second"`
	Trend  string   `json:"trend"`
	// Remaining is the time until the lag is 0, if it keeps falling at that rate.
	Remaining *float64 `json:"seconds_to_catch_up"`

	committed, partitions int64 // the sum and the number of the committed offsets
}

func newLagSample(now time.Time, d *groups.Description) lagSample {
	s := lagSample{Time: now, Group: d.Group, State: d.State, Members: len(d.Members), Lag: d.Lag, Trend: "unknown"}
	for _, p := range d.Partitions {
		if p.Committed != nil {
			s.committed, s.partitions = s.committed+*p.Committed, s.partitions+1
		}
	}
	return s
}

// compare sets the trend of s from the earlier samples of its group. It returns those to keep for the next one.
func (s *lagSample) compare(earlier []lagSample) []lagSample {
	if s.Offsets == nil {
		return earlier
	}
	// Totals over different partitions cannot be compared.
	for len(earlier) > 0 && earlier[0].partitions != s.partitions ||
		len(earlier) > 1 && s.Time.Sub(earlier[1].Time) >= trendWindow {
		earlier = earlier[1:]
	}
	if len(earlier) > 0 {
		first := earlier[0]
		s.Change = new(float64(*s.Offsets-*first.Offsets) / s.Time.Sub(first.Time).Seconds())
	}
	switch {
	case *s.Offsets == 0 && s.partitions > 0:
		s.Trend = "caught up"
	case s.Change == nil || s.partitions == 0:
	case s.committed == earlier[0].committed: // Retention can lower the lag of a group that does nothing.
		s.Trend = "not committing"
	case *s.Change < 0:
		s.Trend, s.Remaining = "catching up", new(math.Ceil(float64(*s.Offsets)/-*s.Change))
	case *s.Change > 0:
		s.Trend = "falling behind"
	default:
		s.Trend = "steady"
	}
	return append(earlier, *s)
}

func (s *lagSample) print(w io.Writer) {
	change := "-"
	if s.Change != nil {
		change = fmt.Sprintf("%+.1f", *s.Change)
	}
	cli.Linef(w, watchRow, s.Time.Format(time.TimeOnly), s.State, s.Members, optional(s.Offsets), age(s.Seconds),
		change, s.Trend, age(s.Remaining), s.Group)
}

// watch prints the lag of the selected groups at every interval, until it is interrupted. Only a failure of the first
// round ends it, because an outage is what one watches for.
func (o *groupOptions) watch(cmd *cobra.Command, args []string, interval time.Duration) error {
	if interval < minWatchInterval {
		return cli.Usagef("--interval must be at least %s, not %s", minWatchInterval, interval)
	}
	w := cmd.OutOrStdout()
	var history map[string][]lagSample
	printHeader := sync.OnceFunc(func() {
		cli.Linef(w, watchRow, "TIME", "STATE", "MEMBERS", "LAG", "TIME-LAG", "CHANGE/S", "TREND", "DONE-IN", "GROUP")
	})
	round := func(ctx context.Context, cl *kgo.Client, names []string) error {
		described, now, kept := groups.Describe(ctx, cl, names), time.Now(), map[string][]lagSample{}
		for i := range described {
			if described[i].Err != nil {
				continue
			}
			s := newLagSample(now, &described[i])
			kept[s.Group] = s.compare(history[s.Group])
			if !o.JSON() {
				printHeader()
				s.print(w)
			} else if err := json.NewEncoder(w).Encode(s); err != nil {
				return err
			}
		}
		history = kept
		return failuresOf(described).join()
	}
	for first := true; ; first = false {
		switch err := o.forSelected(cmd, args, round); {
		case cmd.Context().Err() != nil:
			return nil
		case err != nil && first && len(history) == 0:
			return err
		case err != nil:
			cli.ReportError(cmd.ErrOrStderr(), err)
		}
		_ = admin.Sleep(cmd.Context(), interval) // The next round notices an interrupt.
	}
}
