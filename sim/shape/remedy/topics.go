package remedy

import (
	"fmt"
	"maps"
	"slices"
	"strconv"

	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/server/clusterfile"
	"github.com/highwater-log/highwater/sim/shape/analysis"
)

// change is what a topic must become.
type change struct {
	settings analysis.Settings
	replicas int // 0 keeps its replicas; otherwise it gets this many, spread evenly over the racks
}

// changeTopics changes the topics of before so that they miss nothing on the nodes of grown, and reports whether it
// could. New nodes change the defaults of a new cluster, but not the topics of an existing one, so it starts at before.
func (d *draft) changeTopics(before, grown *analysis.Analysis) bool {
	topics := slices.DeleteFunc(slices.Clone(before.Topics), func(t *analysis.Topic) bool {
		return t.Name == metadata.LogName
	})
	changes, known := map[*analysis.Topic]*change{}, map[string]*change{}
	for _, t := range topics {
		key := fmt.Sprint(t.Settings, t.Expect, t.Replicas, t.Placement)
		if known[key] == nil {
			known[key] = findChange(grown, t)
		}
		if known[key] == nil {
			return false
		}
		changes[t] = known[key]
	}
	changedDefault, acks := d.changeDefaultMinISR(changes), clusterfile.Rule{}
	for i, t := range before.Topics {
		c := changes[t]
		if c == nil {
			continue
		}
		d.changeTopic(t, grown.Topics[i], c, changedDefault && inheritsMinISR(t))
		if c.settings.Acks != t.Settings.Acks {
			acks.Topics, acks.Acks = append(acks.Topics, t.Name), c.settings.Acks
			d.addStep(t.Name, "Set acks=all on the producers")
		}
	}
	d.file.Rules = append(d.file.Rules, acks)
	return true
}

// findChange returns a small change with which t misses nothing in a, or nil.
func findChange(a *analysis.Analysis, t *analysis.Topic) *change {
	passes := func(c change) bool {
		changed := *t
		changed.Settings = c.settings
		if c.replicas > 0 {
			changed.Replicas, changed.Placement = c.replicas, nil
		}
		return len(a.Misses(&changed)) == 0
	}
	if unchanged := (change{settings: t.Settings}); passes(unchanged) {
		return &unchanged
	}
	candidates := listChanges(t, len(a.File.Brokers()))
	i := slices.IndexFunc(candidates, passes)
	if i < 0 {
		return nil
	}
	c := candidates[i]
	for _, restore := range []func(*analysis.Settings){
		func(s *analysis.Settings) { s.Acks = t.Settings.Acks },
		func(s *analysis.Settings) { s.Unflushed = t.Settings.Unflushed },
		func(s *analysis.Settings) { s.Unclean = t.Settings.Unclean },
	} {
		smaller := c
		restore(&smaller.settings)
		if passes(smaller) {
			c = smaller
		}
	}
	return &c
}

// listChanges returns the changes to try, starting with those that move no data. They all have the safest settings.
func listChanges(t *analysis.Topic, brokers int) (changes []change) {
	widest := t.Replicas
	for _, ids := range t.Placement {
		widest = max(widest, len(ids))
	}
	for _, replicas := range []int{0, widest, max(widest, 3), max(widest, 4)} {
		if replicas > brokers {
			break
		}
		s := t.Settings
		s.Acks, s.Unclean, s.Unflushed = clusterfile.AcksAll, false, false
		changes = append(changes, change{s, replicas})
		for minISR := max(2, min(s.MinISRHigh, widest)-1); minISR >= 2; minISR-- {
			s.MinISRLow, s.MinISRHigh = minISR, minISR
			changes = append(changes, change{s, replicas})
		}
	}
	return changes
}

func inheritsMinISR(t *analysis.Topic) bool { return t.Configs[metadata.MinInsyncReplicas] == "" }

func sameMinISR(a, b analysis.Settings) bool {
	return a.MinISRLow == b.MinISRLow && a.MinISRHigh == b.MinISRHigh
}

// changeDefaultMinISR changes the cluster's min.insync.replicas if all topics that inherit it need the same new value,
// and reports whether it did.
func (d *draft) changeDefaultMinISR(changes map[*analysis.Topic]*change) bool {
	minISR := 0
	for t, c := range changes {
		if !inheritsMinISR(t) {
			continue
		}
		if sameMinISR(c.settings, t.Settings) || minISR != 0 && minISR != c.settings.MinISRLow {
			return false
		}
		minISR = c.settings.MinISRLow
	}
	overrides := func(n clusterfile.Node) bool { return n.Dynamic[metadata.MinInsyncReplicas] != "" }
	if minISR == 0 || slices.ContainsFunc(d.file.Nodes, overrides) {
		return false
	}
	d.file.Dynamic[metadata.MinInsyncReplicas] = strconv.Itoa(minISR)
	d.addStep("", "Set min.insync.replicas=%d with highwater cluster config set", minISR)
	return true
}

// changeTopic applies c to a topic, which the new nodes alone would turn from t into grown.
func (d *draft) changeTopic(t, grown *analysis.Topic, c *change, hasNewDefault bool) {
	changed := t.Topic
	changed.Configs = maps.Clone(t.Configs)
	set := func(key, value string) {
		changed.Configs[key] = value
		d.addStep(t.Name, "Set %s=%s with highwater topic alter", key, value)
	}
	if c.replicas > 0 {
		changed.Replicas, changed.Placement = c.replicas, nil
		spread := ""
		if d.file.CanHave(clusterfile.Rack) {
			spread = ", spread evenly over the racks,"
		}
		d.addStep(t.Name, "Give each partition %d replicas%s with highwater cluster reassign", c.replicas, spread)
		d.setCreationConfig(t, analysis.ReplicasKey(t.Name), c.replicas)
	}
	if !hasNewDefault && (!sameMinISR(c.settings, t.Settings) || !sameMinISR(c.settings, grown.Settings)) {
		set(metadata.MinInsyncReplicas, strconv.Itoa(c.settings.MinISRLow))
		if t.Name == metadata.TransactionsTopic {
			d.setCreationConfig(t, clusterfile.TransactionMinISR, c.settings.MinISRLow)
		}
	}
	if !c.settings.Unclean && (t.Settings.Unclean || grown.Settings.Unclean) {
		set(metadata.UncleanElection, "false")
	}
	if !c.settings.Unflushed && (t.Settings.Unflushed || grown.Settings.Unflushed) {
		set(clusterfile.FlushMessages, "1")
	}
	d.putTopic(changed)
}

// setCreationConfig sets a broker config with which the brokers create t, unless the file shows that t exists.
func (d *draft) setCreationConfig(t *analysis.Topic, key string, value int) {
	if !t.Listed {
		d.file.Configs[key] = strconv.Itoa(value)
		d.addStep(t.Name, "Set %s=%d on all nodes", key, value)
	}
}
