package backup

import (
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

func TestSetConfigs_KeepsEveryInheritedValue(t *testing.T) {
	for _, def := range metadata.TopicConfigs() {
		var topic Topic
		topic.setConfigs([]event.Config{{Key: def.Name, Value: "1", Source: event.SourceAllBrokers}})
		if def.Broker != "" && topic.Inherited[def.Name] != "1" {
			t.Errorf("the backup lacks the inherited %s", def.Name)
		}
	}
}

func TestNewCopier_ReadsTheOffsetsOfAnOlderReleaseAgain(t *testing.T) {
	s := &Snapshot{Topics: []*Topic{{Name: metadata.OffsetsTopic, Logs: []*Log{{}}}}}
	for _, want := range []int64{0, 7} {
		s.Topics[0].Logs[0].Next = 7
		NewCopier(nil, Config{FetchBytes: 1 << 20}, s)
		if got := s.Topics[0].Logs[0].Next; got != want {
			t.Errorf("the copy continues at offset %d, want %d", got, want)
		}
	}
}
