package backup

import (
	"errors"
	"maps"
	"slices"
)

// Rules select the backups that a prune keeps.
type Rules struct {
	// Last keeps that many of the newest backups, and also of the newest complete ones.
	Last int
	// Since keeps the backups from that ID on, unless it is "".
	Since string
}

// Verdict is the decision of a prune on one backup. It is removed unless a field is set.
type Verdict struct {
	Selected bool // by the Rules
	// Needed says why no other backup can replace it. For each cluster, that applies to the newest backup, the newest
	// complete one, and the newest that has all of a partition which the later ones lack or exclude.
	Needed string
}

// PlanPrune returns the verdict for each of headers, which is oldest first.
func PlanPrune(a Archive, headers []Header, rules Rules) ([]Verdict, error) {
	byCluster := map[string][]Header{}
	for _, h := range slices.Backward(headers) {
		if h.Cluster != "" {
			byCluster[h.Cluster] = append(byCluster[h.Cluster], h)
		}
	}
	needed := map[string]string{}
	for _, cluster := range slices.Sorted(maps.Keys(byCluster)) {
		needed[byCluster[cluster][0].ID] = "it is the newest backup of cluster " + cluster
		if err := findLastCopies(a, byCluster[cluster], needed); err != nil {
			return nil, err
		}
	}
	verdicts, complete := make([]Verdict, len(headers)), 0
	for i, h := range slices.Backward(headers) {
		isLast := len(headers)-i <= max(rules.Last, 1)
		if !h.Partial {
			complete++
			isLast = isLast || complete <= rules.Last
		}
		verdicts[i] = Verdict{Selected: isLast || rules.Since != "" && h.ID >= rules.Since, Needed: needed[h.ID]}
	}
	return verdicts, nil
}

// findLastCopies adds to needed those backups of one cluster, newest first, that have what the later ones lack.
func findLastCopies(a Archive, headers []Header, needed map[string]string) error {
	var newest *Snapshot
	hasComplete, found := false, map[subject]bool{}
	for _, h := range headers {
		s, err := a.Load(h.ID)
		if errors.Is(err, ErrDamaged) {
			continue
		} else if err != nil {
			return err
		}
		if newest == nil {
			newest = s
		}
		for _, t := range s.Topics {
			if newest.Topic(t.Name) == nil && !newest.mayOmit(t.Name) {
				continue // It has been deleted.
			}
			for i := range int32(len(t.Logs)) {
				log := subject{topic: t.Name, partition: i}
				if !found[log] && !s.Lacks(t.Name, i) {
					found[log] = true
					needed[h.ID] = "it is the newest backup with all of " + log.String()
				}
			}
		}
		if !h.Partial && !hasComplete {
			hasComplete = true
			needed[h.ID] = "it is the newest complete backup of cluster " + h.Cluster
		}
		if !h.Partial && len(s.Excluded) == 0 {
			break
		}
	}
	return nil
}
