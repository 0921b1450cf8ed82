package metadata

import (
	"strconv"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/quorum"
)

const minISR = "min.insync.replicas"

// MinISR tells m of every partition: while fewer replicas than that are in sync, nothing is committed, whoever leads (REPL17).
//
// It counts what the metadata log sets, and the least of it where brokers differ. What a broker was only started with counts as 1: another one may
// have been started with less, and would commit as a leader what is believed to be held back.
type MinISR struct {
	im     *Image
	others int // where a topic sets nothing itself
}

// MinISR tells m of the partitions as they are configured in im.
func (im *Image) MinISR() MinISR {
	m := MinISR{im: im, others: 1}
	n, found := minISROf(im.Configs(event.ResourceBroker, ""))
	if !found {
		return m
	}
	m.others = n
	for at := im.configs.from(resource{kind: event.ResourceBroker}); ; {
		of, set, next, ok := im.configs.entry(at)
		if !ok || of.kind != event.ResourceBroker {
			return m
		}
		if n, found := minISROf(set); found {
			m.others = min(m.others, n)
		}
		at = next
	}
}

// Of is m of one partition: at least 1, and never more than it has replicas. Those that are only on their way to it do not count: it would take no
// records until one of them has arrived.
func (m MinISR) Of(t *Topic, p *Partition) int {
	n, found := minISROf(m.im.Configs(event.ResourceTopic, t.Name))
	if !found {
		n = m.others
	}
	return quorum.MinISR(n, p.factor())
}

func minISROf(set []event.ConfigEntry) (n int, found bool) {
	value, found := valueOf(set, minISR)
	n, _ = strconv.Atoi(value) // it was checked when it was applied
	return n, found
}
