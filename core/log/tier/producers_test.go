package tier

import (
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/log/producer"
	"github.com/highwater-log/highwater/core/record"
)

func TestProducers_SurviveInTheStore(t *testing.T) {
	r := newRig(t)
	w := record.NewBuilder()
	w.ProducerID, w.ProducerEpoch, w.BaseSequence = 7, 0, 0
	w.Add(0, nil, nil)
	batch := w.Build()
	r.append(batch)
	r.run(2 * event.Second)
	replaced := ProducersKey(r.a.TP, r.a.Tier.State.Manifest.ID)
	r.produce()
	r.run(2 * event.Second)
	r.wantEnd(2)
	if r.objects[replaced] != nil {
		t.Error("the snapshot of a replaced manifest remains")
	}

	r.diverged = true
	key := ProducersKey(r.a.TP, r.a.Tier.State.Manifest.ID)
	intact := r.objects[key]
	elect := func(object []byte) *producer.Table {
		r.objects[key] = object
		if object == nil {
			delete(r.objects, key)
		}
		r.p.Close()
		r.a.LeaderEpoch++
		r.p = r.m.Lead(&r.a, r, nil)
		r.p.Producers(r.a.LeaderEpoch)
		r.run(5 * rigStep)
		return r.p.producers
	}
	if v := elect(intact).Check(batch); v.Kind != producer.Duplicate || v.Base != 0 {
		t.Errorf("a retry of an uploaded batch gets %+v, want its offset", v)
	}
	if r.p.Producers(0).Len() > 0 {
		t.Error("a restored topic has producers")
	}
	if elect(encodeProducers("b", r.producers.AppendTo(nil))).Len() > 0 {
		t.Error("the producers of another cluster are adopted")
	}
	if elect(intact[:len(intact)-1]) != nil {
		t.Error("the log restarts although the snapshot is corrupt")
	}
	r.wantProblem(key + " is corrupt")
	if elect(nil) == nil {
		t.Error("the log waits for a snapshot that does not exist")
	}
}
