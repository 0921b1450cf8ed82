package metadata

import (
	"strconv"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/quorum"
)

// MinISR computes a lower bound on each partition's min.insync.replicas that holds for any leader. Nothing is
// committed while the ISR is smaller (REPL17).
//
// It uses only values in the metadata log, and the smallest if brokers differ. Static broker settings count as 1,
// because another broker may have a lower one and commit records that the controller assumes are blocked.
type MinISR struct {
	im             *Image
	clusterDefault int // for topics without an override
}

// MinISR returns the calculator for im's configuration.
func (im *Image) MinISR() MinISR {
	m := MinISR{im: im, clusterDefault: 1}
	n, found := minISROf(im.Configs(event.ResourceBroker, ""))
	if !found {
		return m
	}
	m.clusterDefault = n
	for at := im.configs.seek(resource{kind: event.ResourceBroker}); ; {
		of, set, next, ok := im.configs.entry(at)
		if !ok || of.kind != event.ResourceBroker {
			return m
		}
		if n, found := minISROf(set); found {
			m.clusterDefault = min(m.clusterDefault, n)
		}
		at = next
	}
}

// Of returns the bound for p, between 1 and its replication factor. Replicas being added are not counted, or the
// partition could be unwritable until they catch up.
func (m MinISR) Of(t *Topic, p *Partition) int {
	n, found := minISROf(m.im.Configs(event.ResourceTopic, t.Name))
	if !found {
		n = m.clusterDefault
	}
	return quorum.MinISR(n, p.replicationFactor())
}

func minISROf(set []event.ConfigEntry) (n int, found bool) {
	value, found := valueOf(set, MinInsyncReplicas)
	n, _ = strconv.Atoi(value) // validated by Apply
	return n, found
}
