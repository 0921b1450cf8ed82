package router

import (
	"testing"

	"github.com/highwater-log/highwater/core/event"
)

// The router relays the controller's response, or times out and drops the late response.
func TestAlter_RelaysResponseOrTimesOut(t *testing.T) {
	s := ready(t)
	grow := s.request(&event.CreatePartitions{
		TimeoutMs: 100, Topics: []event.CreatePartitionsTopic{{Name: "a", Count: 9}},
	})
	if m, e := take[*event.CreatePartitions](s); m.Topics[0].Count != 9 || e.To != event.MetadataManager ||
		e.RequestID != grow {
		t.Errorf("%+v to %v", m, e.To)
	}
	grown := &event.CreatePartitionsReply{Topics: make([]event.CreatePartitionsResult, 1)}
	s.from(event.MetadataManager, grow, grown)
	alter := s.request(&event.AlterConfigs{Resources: []event.ConfigAlteration{{Type: event.ResourceTopic, Name: "a"}}})
	if _, e := take[*event.AlterConfigs](s); e.To != event.MetadataManager || e.RequestID != alter {
		t.Errorf("to %v", e.To)
	}
	altered := &event.AlterConfigsReply{Resources: make([]event.ConfigAlterationReply, 1)}
	s.from(event.MetadataManager, alter, altered)
	if s.reply[grow] != grown || s.reply[alter] != altered {
		t.Errorf("got responses %+v, %+v; want the controller's", s.reply[grow], s.reply[alter])
	}

	grow = s.request(&event.CreatePartitions{
		TimeoutMs: 100, Topics: []event.CreatePartitionsTopic{{Name: "a", Count: 9}},
	})
	alter = s.request(&event.AlterConfigs{Resources: []event.ConfigAlteration{{Type: event.ResourceTopic, Name: "a"}}})
	s.advance(100 * event.Millisecond)
	if r := s.reply[grow].(*event.CreatePartitionsReply).Topics; len(r) != 1 || r[0].Name != "a" ||
		r[0].Code != event.CodeRequestTimedOut {
		t.Errorf("%+v", r)
	}
	if s.reply[alter] != nil {
		t.Error("AlterConfigs timed out before the default timeout")
	}
	s.advance(event.DefaultTimeout)
	if r := s.reply[alter].(*event.AlterConfigsReply).Resources; len(r) != 1 || r[0].Name != "a" ||
		r[0].Code != event.CodeRequestTimedOut {
		t.Errorf("%+v", r)
	}
	s.from(event.MetadataManager, grow, grown)
	s.from(event.MetadataManager, alter, altered)
}
