package timeline

import (
	"cmp"
	"regexp"
	"slices"
	"strings"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

// configPattern matches the verdicts and properties that cannot be judged without the configs of the topic.
var configPattern = regexp.MustCompile(`config|retention|compaction\.lag|tombstone`)

func describeConfigs(im *metadata.Image, topic string) string {
	var pairs []string
	for _, c := range im.Configs(event.ResourceTopic, topic) {
		pairs = append(pairs, c.Key+"="+c.Value)
	}
	return cmp.Or(strings.Join(pairs, " "), "no overrides")
}

// sampleConfigs records, for each partition of t, that its configs in im differ from those in old.
func (r *Recorder) sampleConfigs(old, im *metadata.Image, t *metadata.Topic) {
	if slices.Equal(old.Configs(event.ResourceTopic, t.Name), im.Configs(event.ResourceTopic, t.Name)) {
		return
	}
	for p := range t.Partitions() {
		r.add(allBrokers, partitionName(t.Name, p.Number), KindChange, "controller sets the topic's configs: %s",
			describeConfigs(im, t.Name))
	}
}

// configsInForce returns an entry with the latest configs of a partition's topic, or none if there is no such topic.
func (r *Recorder) configsInForce(partition string) []Entry {
	topic := topicOf(partition)
	if r.image == nil || r.image.TopicNamed(topic) == nil {
		return nil
	}
	return []Entry{{
		Time: r.cl.Now(), Event: r.cl.Event(), Broker: allBrokers, Partition: partition, Kind: KindCluster,
		Involved: true, Text: "the topic has the configs: " + describeConfigs(r.image, topic), final: r.final,
	}}
}

func topicOf(partition string) string { return partition[:strings.LastIndexByte(partition, '-')] }
