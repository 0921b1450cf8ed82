package node

import (
	"sync"
	"sync/atomic"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/net/kafka"
)

// converters applies compression.type on the connections' goroutines, so that compression does not stall a shard. It
// never rejects a batch: the shard checks the result, and converts what was skipped here.
type converters struct {
	settings *metadata.Settings
	node     event.NodeID
	slots    chan struct{} // limits concurrent conversions, and thus the memory of encoders
	pool     sync.Pool     // of *kafka.Converter
	cache    atomic.Pointer[topicLimits]
}

// topicLimits caches the limits of the topics in one image.
type topicLimits struct {
	image  *metadata.Image
	topics sync.Map // *metadata.Topic to *event.TopicLimits
}

// maxGrowth limits a converted batch to a multiple of the bytes that the request budget was charged for it.
const maxGrowth = 2

func newConverters(settings *metadata.Settings, node event.NodeID, slots int) *converters {
	c := &converters{settings: settings, node: node, slots: make(chan struct{}, slots)}
	c.pool.New = func() any { return kafka.NewConverter() }
	return c
}

// convert replaces the batches of req whose topics need another codec. im is nil during startup.
func (c *converters) convert(req *event.Produce, im *metadata.Image) {
	if im == nil || req.Restore {
		return
	}
	for i := range req.Partitions {
		p := &req.Partitions[i]
		if p.Rejected != event.CodeNone {
			continue
		}
		limits := c.limitsOf(im, p)
		if limits == nil || !limits.Compression.Converts(record.Batch(p.Batch).Codec()) ||
			len(p.Batch) > int(limits.MaxMessageBytes) {
			continue
		}
		c.slots <- struct{}{}
		converter := c.pool.Get().(*kafka.Converter)
		if b, err := converter.Convert(p.Batch, limits.Compression, maxGrowth*len(p.Batch)); b != nil && err == nil {
			p.Batch = b
		}
		c.pool.Put(converter)
		<-c.slots
	}
}

// limitsOf returns the limits of p's topic, or nil if it does not exist.
func (c *converters) limitsOf(im *metadata.Image, p *event.ProducePartition) *event.TopicLimits {
	cache := c.cache.Load()
	if cache == nil || cache.image.Offset() < im.Offset() {
		cache = &topicLimits{image: im}
		c.cache.Store(cache)
	}
	var t *metadata.Topic
	im = cache.image
	if p.ID.IsZero() {
		t = im.TopicNamed(p.Name)
	} else {
		t = im.Topic(p.ID)
	}
	if t == nil {
		return nil
	}
	limits, ok := cache.topics.Load(t)
	if !ok {
		limits = new(c.settings.At(im, c.node).Limits(im.Configs(event.ResourceTopic, t.Name)))
		cache.topics.Store(t, limits)
	}
	return limits.(*event.TopicLimits)
}
