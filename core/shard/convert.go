package shard

import (
	"fmt"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/core/record"
)

// Converter changes the codec of a valid batch. Results must depend only on the arguments.
type Converter interface {
	// Convert returns a new batch, or nil if that would exceed limit bytes.
	Convert(b record.Batch, to event.Compression, limit int) (record.Batch, error)
}

// converter enforces compression.type. The server converts most batches before they reach the shard.
type converter struct {
	create func() Converter
	codec  Converter // created on first use
}

// conversion keeps a converted batch while it waits for the store.
type conversion struct {
	item  *event.ShardProduceItem
	to    event.Compression
	batch record.Batch
}

// convert returns the batch to append for an item of w, or an error code and message.
func (c *converter) convert(
	w *pendingProduce, item *event.ShardProduceItem, limits *event.TopicLimits, out *event.Buf,
) (record.Batch, event.Code, string) {
	to := limits.Compression
	if mutant.Enabled(mutant.CodecIgnored) {
		to = event.Compression{}
	}
	if !to.Converts(record.Batch(item.Batch).Codec()) || item.Internal || c.create == nil {
		return item.Batch, event.CodeNone, ""
	}
	if c.codec == nil {
		c.codec = c.create()
	}
	if w.converted == nil || w.converted.item != item || w.converted.to != to {
		out.Hit("shard/batch-converted")
		batch, err := c.codec.Convert(item.Batch, to, int(limits.MaxMessageBytes))
		if err != nil {
			return nil, event.CodeInvalidRecord, "converting the batch to compression.type: " + err.Error()
		}
		w.converted = &conversion{item, to, batch}
	}
	const exceeds = "after conversion to the topic's compression.type, the batch exceeds %s (%d)"
	switch size := len(w.converted.batch); {
	case size == 0 || size > int(limits.MaxMessageBytes):
		return nil, event.CodeMessageTooLarge, fmt.Sprintf(exceeds, "max.message.bytes", limits.MaxMessageBytes)
	case int64(size) > limits.SegmentBytes:
		return nil, event.CodeRecordListTooLarge, fmt.Sprintf(exceeds, "segment.bytes", limits.SegmentBytes)
	}
	return w.converted.batch, event.CodeNone, ""
}
