package controller

import (
	"testing"

	"github.com/highwater-log/highwater/core/event"
)

func TestForceLeader_RequiresThePartitionThatTheCallerSaw(t *testing.T) {
	im, _ := withMirror(t)
	topic := im.TopicNamed("t")
	p := topic.Partition(0)
	valid := event.ForceLeader{TP: topic.TP(0), Leader: p.Leader, LeaderEpoch: p.LeaderEpoch, ISR: p.ISR}
	for name, change := range map[string]func(*event.ForceLeader){
		"partition":    func(r *event.ForceLeader) { r.TP.Partition = 99 },
		"leader":       func(r *event.ForceLeader) { r.Leader = event.NoNode },
		"leader epoch": func(r *event.ForceLeader) { r.LeaderEpoch++ },
		"ISR":          func(r *event.ForceLeader) { r.ISR = nil },
	} {
		req := valid
		change(&req)
		if _, rej := forceLeader(im, &req); rej == nil {
			t.Errorf("another %s is accepted", name)
		}
	}

	im, _ = operate(im, &valid)
	if _, now := im.Partition(valid.TP); now.LeaderEpoch != p.LeaderEpoch+1 || now.UncleanEpoch != now.LeaderEpoch {
		t.Errorf("got %+v, want a new leader epoch that is marked as unclean", now)
	}
}
