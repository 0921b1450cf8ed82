package operator

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/ledger"
)

// settings has the users, ACLs, quotas and group configs of a cluster, by a text that begins with their kind.
type settings map[string]string

func settingsOf(im *metadata.Image) settings {
	s := settings{}
	for c := range im.Credentials() {
		s[fmt.Sprintf("user %s %d", c.User, c.Mechanism)] =
			fmt.Sprintf("%x %x %x %d", c.Salt, string(c.StoredKey), string(c.ServerKey), c.Iterations)
	}
	for a := range im.ACLs() {
		s[fmt.Sprintf("ACL %+v", a.ACL)] = "set"
	}
	for q := range im.Quotas() {
		s[fmt.Sprintf("quota %+v %s", q.Entity, q.Key)] = fmt.Sprint(q.QuotaValue)
	}
	for _, group := range im.Configured(event.ResourceGroup) {
		for _, c := range im.Configs(event.ResourceGroup, group) {
			s[fmt.Sprintf("group %s %s", group, c.Key)] = "=" + c.Value
		}
	}
	return s
}

// findUnexplained describes the first wanted entry whose value in got, or whose absence, is in none of the images. It
// returns "" if there is none.
func findUnexplained(got settings, images []*metadata.Image, wanted func(key string) bool) string {
	keys, had := maps.Clone(got), []settings(nil)
	for _, im := range images {
		had = append(had, settingsOf(im))
		maps.Copy(keys, had[len(had)-1])
	}
	for _, key := range slices.Sorted(maps.Keys(keys)) {
		if wanted(key) && !slices.ContainsFunc(had, func(s settings) bool { return s[key] == got[key] }) {
			return fmt.Sprintf("%s is %q, but %q in the source", key, got[key], had[len(had)-1][key])
		}
	}
	return ""
}

// checkStandby checks that each copy changes entries only to what the source has served during it, and that the
// standby catches up.
func (c *checker) checkStandby(s *Standby) {
	fail := func(format string, args ...any) {
		c.cl.Report(property.StandbyAccess, fmt.Sprintf(format, args...), ledger.MetadataLoss())
	}
	var previous event.Time // when the last complete copy began
	for _, pass := range s.Copies {
		// A broker applies what it has fetched a little later, but that must not undo an earlier copy.
		source := c.imagesDuring(max(c.oldestServed(pass.Began, pass.Ended), previous), pass.Ended)
		if pass.After != nil && len(pass.Problems) == 0 {
			c.cl.Count(property.StandbyAccess)
			previous = pass.Began
		}
		if pass.After == nil || pass.After == pass.Before {
			continue
		}
		before, after := settingsOf(pass.Before), settingsOf(pass.After)
		if maps.Equal(before, after) {
			continue
		}
		c.cl.Hit("operator/standby-copied")
		if slices.ContainsFunc(slices.Collect(maps.Keys(before)), func(key string) bool { return after[key] == "" }) {
			c.cl.Hit("operator/standby-deleted")
		}
		changed := func(key string) bool { return before[key] != after[key] }
		if text := findUnexplained(after, source, changed); text != "" {
			fail("after the copy that ended at %s, %s", time.Duration(pass.Ended), text)
		}
	}
	if s.Settled == 0 {
		return
	}
	final := s.Final()
	if final == nil {
		var problems []string
		for _, pass := range s.Copies {
			problems = pass.Problems
		}
		fail("the standby has made no complete copy since the faults ended: %q", problems)
		return
	}
	// Other clients also name the principals that a standby leaves alone.
	isCopied := func(key string) bool {
		return strings.Contains(key, fault.OperatorPrefix) && !strings.HasPrefix(key, "group ")
	}
	served := c.servedDuring(final.Began, final.Ended)
	if text := findUnexplained(settingsOf(final.After), served, isCopied); text != "" {
		fail("the standby has not caught up: %s", text)
	}
}
