package tier

import (
	"fmt"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/log/producer"
	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/core/wire"
)

// maxProducersBytes limits the state in a producer snapshot. It is enough for a million producers.
const maxProducersBytes = 256 << 20

// encodeProducers returns the object that holds the encoded producer state of a cluster.
func encodeProducers(cluster string, state []byte) []byte {
	w := wire.NewWriter(make([]byte, headerSize))
	w.CompactString(cluster)
	return seal(producersMagic, append(w.Bytes(), state...))
}

// DecodeProducers verifies a producer snapshot, and returns it with the ID of the cluster that wrote it.
func DecodeProducers(object []byte) (table *producer.Table, cluster string, err error) {
	r, err := open(producersMagic, object)
	if err != nil {
		return nil, "", err
	}
	cluster = r.CompactString()
	table = producer.New(len(object))
	if err := table.Load(r.Raw(r.Len())); err != nil {
		return nil, "", err
	}
	return table, cluster, r.End()
}

// putProducers chooses the ID of the next manifest, and writes the producer state at its end, if there is any.
func (u *upload) putProducers() {
	p := u.partition
	u.stopIfUnwanted()
	if u.stopped {
		return
	}
	u.ref.ID = p.nextID()
	state := p.replica.Local().Producers.Page(max(u.next, p.state.End), 0, maxProducersBytes)
	if state != nil {
		p.manager.out.Touch(len(state) / event.BlockSize)
		u.put(ProducersKey(p.remote, u.ref.ID), encodeProducers(p.manager.cluster, state), func() {})
	}
}

// Producers returns the producer state for a log that restarts at the end of remote storage. It returns nil while that
// is being loaded. uncleanEpoch is that of the assignment. Without an unclean election since the last upload, the
// topic has been restored, and starts without producers.
func (p *Partition) Producers(uncleanEpoch int32) *producer.Table {
	m, ref := p.manager, p.state.Manifest
	needed := p.limits.Tier.Enabled && ref != event.ObjectRef{} && uncleanEpoch > ref.ID.Epoch
	if mutant.Enabled(mutant.TierProducersUnloaded) {
		needed = false
	}
	if !needed {
		return producer.New(1)
	}
	// A store that is not mounted would seem to have no snapshot.
	if p.producers == nil && m.owned && !p.busy && !p.backingOff && m.tasks < maxTasks {
		p.beginTask()
		p.findProducers(ref.ID)
	}
	return p.producers
}

// findProducers is the task that loads the snapshot of a manifest. It first asks for its size.
func (p *Partition) findProducers(id event.ObjectID) {
	list := &event.ObjectRequest{
		Op: event.ObjectList, Key: PartitionPrefix(p.remote), After: ManifestKey(p.remote, id), Limit: 1,
	}
	p.manager.send(list, func(result *event.ObjectResult) {
		switch {
		case result.Error != "" || p.closed:
			p.endTask(result.Error)
		case len(result.Objects) == 0 || result.Objects[0].Key != ProducersKey(p.remote, id):
			p.producers = producer.New(1)
			p.endTask("")
		default:
			p.loadProducers(result.Objects[0])
		}
	})
}

func (p *Partition) loadProducers(object event.ObjectInfo) {
	const maxEnvelope = 1 << 10
	m := p.manager
	size := min(object.Size, maxProducersBytes+maxEnvelope)
	get := &event.ObjectRequest{Op: event.ObjectGet, Key: object.Key, Data: make([]byte, size)}
	m.send(get, func(result *event.ObjectResult) {
		table, cluster, err := DecodeProducers(get.Data[:result.N])
		problem := result.Error
		switch {
		case problem != "":
		case err != nil:
			m.stats.BadObjects++
			problem = fmt.Sprintf("object %s is corrupt (%v): restore it from a backup, or delete it and accept that "+
				"retries of uploaded batches may be appended again", get.Key, err)
		case cluster != m.cluster: // The topic was restored from a cluster whose producer IDs mean nothing here.
			p.producers = producer.New(1)
		default:
			m.out.Hit("tier/producers-loaded")
			p.producers = table
		}
		p.endTask(problem)
	})
}
