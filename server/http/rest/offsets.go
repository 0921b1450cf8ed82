package rest

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/highwater-log/highwater/server/admin/groups"
	"github.com/highwater-log/highwater/server/admin/logs"
	"github.com/highwater-log/highwater/server/http/gateway"
)

// offset is the next offset that a group reads. The pointers tell a missing field from 0.
type offset struct {
	Topic     string `json:"topic"`
	Partition *int32 `json:"partition"`
	Offset    *int64 `json:"offset"`
	Metadata  string `json:"metadata,omitempty"`
}

type offsetList struct {
	Offsets []offset `json:"offsets"`
}

// fetchOffsets waits for open transactions that would replace an offset (KIP-447).
func fetchOffsets(r *gateway.Request) (any, error) {
	var fetched kadm.OffsetResponses
	err := untilSettled(r, nil, func() (err error) {
		fetched, err = kadm.NewClient(r.Kafka()).FetchOffsets(kadm.RequireStable(r.Context()), r.PathValue("group"))
		return cmp.Or(err, fetched.Error())
	})
	if err != nil && !errors.Is(err, kerr.GroupIDNotFound) {
		return nil, err
	}
	list, topic := offsetList{[]offset{}}, r.URL.Query().Get("topic")
	for _, o := range fetched.Sorted() {
		if o.At >= 0 && cmp.Or(topic, o.Topic) == o.Topic {
			list.Offsets = append(list.Offsets, offset{o.Topic, &o.Partition, &o.At, o.Metadata})
		}
	}
	return list, nil
}

// resolveOffsets checks all offsets before any is committed.
func resolveOffsets(r *gateway.Request, list []offset) (offsets kadm.Offsets, _ map[string]*logs.Topic, err error) {
	if len(list) == 0 {
		return nil, nil, gateway.Invalidf("offsets must have at least one entry")
	}
	topics := map[string]*logs.Topic{}
	for i, o := range list {
		if o.Partition == nil || o.Offset == nil || *o.Offset < 0 || len(o.Metadata) > math.MaxInt16 {
			return nil, nil, gateway.Invalidf("offsets[%d] needs a partition, an offset of at least 0, and metadata "+
				"within offset.metadata.max.bytes", i)
		}
		if _, repeated := offsets.Lookup(o.Topic, *o.Partition); repeated {
			return nil, nil, gateway.Invalidf("offsets lists %s-%d twice", o.Topic, *o.Partition)
		}
		if topics[o.Topic] == nil {
			topics[o.Topic], err = r.LookupTopic(o.Topic)
			if err != nil {
				return nil, nil, err
			}
		}
		if err := topics[o.Topic].Check(*o.Partition); err != nil {
			return nil, nil, err
		}
		offsets.Add(kadm.Offset{
			Topic: o.Topic, Partition: *o.Partition, At: *o.Offset, LeaderEpoch: -1, Metadata: o.Metadata,
		})
	}
	return offsets, topics, nil
}

func commitOffsets(r *gateway.Request) (any, error) {
	var body offsetList
	if err := r.ReadJSON(&body); err != nil {
		return nil, err
	}
	offsets, _, err := resolveOffsets(r, body.Offsets)
	if err != nil {
		return nil, err
	}
	err = untilSettled(r, nil, func() error {
		return kadm.NewClient(r.Kafka()).CommitAllOffsets(r.Context(), r.PathValue("group"), offsets)
	})
	if errors.Is(err, kerr.UnknownMemberID) {
		err = fmt.Errorf("%w: stop them first", groups.ErrActive)
	}
	return body, err
}

func seek(r *gateway.Request) (any, error) {
	var body struct {
		To         string  `json:"to"`
		Timestamp  *int64  `json:"timestamp"`
		Offset     *int64  `json:"offset"`
		Topic      *string `json:"topic"`
		Partitions []int32 `json:"partitions"`
		DryRun     bool    `json:"dry_run"`
	}
	if err := r.ReadJSON(&body); err != nil {
		return nil, err
	}
	o := groups.ResetOptions{DryRun: body.DryRun}
	switch {
	case (body.To == "timestamp") != (body.Timestamp != nil), (body.To == "offset") != (body.Offset != nil):
		return nil, gateway.Invalidf(`the fields timestamp and offset go with "to": "timestamp" and "to": "offset"`)
	case body.Partitions != nil && (body.Topic == nil || len(body.Partitions) == 0):
		return nil, gateway.Invalidf("partitions needs a topic, and must not be empty")
	case body.To == "timestamp" && *body.Timestamp < 0: // -1 means the end in Kafka, but would rewind the group
		return nil, gateway.Invalidf(`timestamp must not be negative: use "to": "beginning" or "end"`)
	case body.To == "timestamp":
		o.To.Time = new(time.UnixMilli(*body.Timestamp))
	case body.To == "offset":
		o.To.Offset = *body.Offset
	case body.To == "end":
		o.To.Offset = groups.End
	case body.To != "beginning":
		return nil, gateway.Invalidf(`to must be "beginning", "end", "timestamp" or "offset", not %.20q`, body.To)
	}
	if body.Topic != nil {
		if _, err := r.LookupTopic(*body.Topic); err != nil {
			return nil, err
		}
		o.Topics.Add(*body.Topic, body.Partitions...)
	}
	result := groups.Reset(r.Context(), r.Kafka(), []string{r.PathValue("group")}, o)[0]
	return result, result.Err
}
