package admin

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// DeleteRecordsResult is the outcome for one partition. Start is the new log start offset, or -1 on error.
type DeleteRecordsResult struct {
	Partition int32  `json:"partition"`
	Start     int64  `json:"start"`
	Error     string `json:"error,omitempty"`
}

// DeleteRecords advances the log start offset (KIP-107) of the given partitions, or of all if none is given. An
// offset of -1 means the high watermark. It returns ErrInvalidArgument for an unknown partition.
func DeleteRecords(
	ctx context.Context, cl *kgo.Client, topic string, offset int64, partitions []int32,
) ([]DeleteRecordsResult, error) {
	found, err := kadm.NewClient(cl).ListTopics(ctx, topic)
	if err != nil {
		return nil, err
	}
	if err := found[topic].Err; err != nil {
		return nil, err
	}
	if len(partitions) == 0 {
		partitions = found[topic].Partitions.Numbers()
	}
	offsets := make(kadm.Offsets)
	for _, p := range partitions {
		if _, ok := found[topic].Partitions[p]; !ok {
			return nil, fmt.Errorf("%w: topic %s has no partition %d", ErrInvalidArgument, topic, p)
		}
		offsets.Add(kadm.Offset{Topic: topic, Partition: p, At: offset, LeaderEpoch: -1})
	}
	responses, err := withDeadline(ctx, cl).DeleteRecords(ctx, offsets)
	if err != nil {
		return nil, err
	}
	results := make([]DeleteRecordsResult, 0, len(partitions))
	for _, p := range offsets.Sorted() {
		f := DeleteRecordsResult{Partition: p.Partition, Start: -1}
		switch r, ok := responses.Lookup(topic, p.Partition); {
		case !ok:
			f.Error = "no response"
		case errors.Is(r.Err, kerr.OffsetOutOfRange):
			f.Error = "the offset is above the high watermark: " + ErrorText(r.Err)
		case errors.Is(r.Err, kerr.PolicyViolation):
			configs, _ := TopicConfigs(ctx, cl, topic) // they only explain the error
			f.Error = strings.TrimPrefix(RecordsRefusal(configs)+": "+ErrorText(r.Err), ": ")
		case r.Err != nil:
			f.Error = ErrorText(r.Err)
		default:
			f.Start = r.LowWatermark
		}
		results = append(results, f)
	}
	return results, nil
}
