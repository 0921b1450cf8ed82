package admin

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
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
	ctx context.Context, cl Client, topic string, offset int64, partitions []int32,
) ([]DeleteRecordsResult, error) {
	found, err := ListReplicas(ctx, cl, topic)
	if err != nil {
		return nil, err
	}
	req := &kmsg.DeleteRecordsRequest{
		TimeoutMillis: TimeoutMillis(ctx), Topics: []kmsg.DeleteRecordsRequestTopic{{Topic: topic}},
	}
	for _, p := range partitions {
		if p < 0 || int(p) >= len(found) {
			return nil, fmt.Errorf("%w: topic %s has no partition %d", ErrInvalidArgument, topic, p)
		}
	}
	var results []DeleteRecordsResult
	for _, p := range found {
		if len(partitions) == 0 || slices.Contains(partitions, p.Partition) {
			results = append(results, DeleteRecordsResult{Partition: p.Partition, Start: -1, Error: "no response"})
			req.Topics[0].Partitions = append(req.Topics[0].Partitions,
				kmsg.DeleteRecordsRequestTopicPartition{Partition: p.Partition, Offset: offset})
		}
	}
	resp, err := req.RequestWith(ctx, cl)
	if err != nil {
		return nil, err
	}
	responses := map[int32]kmsg.DeleteRecordsResponseTopicPartition{}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			responses[p.Partition] = p
		}
	}
	for i := range results {
		f := &results[i]
		r, ok := responses[f.Partition]
		switch err := kerr.ErrorForCode(r.ErrorCode); {
		case !ok:
		case errors.Is(err, kerr.OffsetOutOfRange):
			f.Error = "the offset is above the high watermark: " + ErrorText(err)
		case errors.Is(err, kerr.PolicyViolation):
			configs, _ := TopicConfigs(ctx, cl, topic) // they only explain the error
			f.Error = strings.TrimPrefix(RecordsRefusal(configs)+": "+ErrorText(err), ": ")
		case err != nil:
			f.Error = ErrorText(err)
		default:
			f.Start, f.Error = r.LowWatermark, ""
		}
	}
	return results, nil
}
