package backup

import (
	"fmt"
	"slices"
	"testing"

	"github.com/highwater-log/highwater/core/event"
)

// The key of an offset has the name that its topic had when the group was last used.
func TestOffsets_FollowTheTopicID(t *testing.T) {
	undeleted, reused, deleted := event.UUID{1}, event.UUID{2}, event.UUID{3}
	snapshot := &Snapshot{Topics: []*Topic{
		{Name: "old", ID: undeleted, Logs: []*Log{{}}}, {Name: "orders", ID: reused, Logs: []*Log{{}, {}}},
	}}
	for _, c := range []struct {
		name    string
		records []Offset // in log order; the offset of each is its index
		want    []string
	}{
		{"present name", []Offset{{Topic: "orders", TopicID: reused}}, []string{"orders-0=0"}},
		{"no ID", []Offset{{Topic: "orders"}, {Topic: "gone"}}, []string{"orders-0=0"}},
		{"name of another topic", []Offset{{Topic: "orders", TopicID: undeleted}}, []string{"old-0=0"}},
		{"key of the trash", []Offset{{Topic: "@id", TopicID: undeleted}}, []string{"old-0=0"}},
		{"deleted topic", []Offset{{Topic: "orders", TopicID: deleted}, {Topic: "@id", TopicID: deleted}}, nil},
		{"partition of another topic", []Offset{{Topic: "orders", TopicID: undeleted, Partition: 1}}, nil},
		{
			"both topics", []Offset{{Topic: "@id", TopicID: undeleted}, {Topic: "orders", TopicID: reused}},
			[]string{"old-0=0", "orders-0=1"},
		},
		{
			"unfinished move", []Offset{{Topic: "@id", TopicID: undeleted}, {Topic: "old", TopicID: undeleted}},
			[]string{"old-0=1"},
		},
		{
			"unfinished move to the trash",
			[]Offset{{Topic: "orders", TopicID: undeleted}, {Topic: "@id", TopicID: undeleted}}, []string{"old-0=1"},
		},
		{
			"finished move",
			[]Offset{{Topic: "old", TopicID: undeleted}, {Topic: "@id", TopicID: undeleted, Deleted: true}},
			[]string{"old-0=0"},
		},
	} {
		log := &Log{Offsets: map[string]Offset{}}
		for i, o := range c.records {
			o.Group, o.Offset, o.Position = "g", int64(i), int64(i)
			log.Offsets[o.Topic] = o
		}
		var got []string
		for _, o := range (&cutter{snapshot: snapshot, scans: []*scan{{log: log}}}).offsets() {
			got = append(got, fmt.Sprintf("%s-%d=%d", o.Topic, o.Partition, o.Offset))
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: got %v, want %v", c.name, got, c.want)
		}
	}
}
