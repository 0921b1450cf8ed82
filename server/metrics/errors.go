package metrics

import (
	"strconv"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/highwater-log/highwater/core/event"
)

// numCodes is the number of error code slots, starting at code -1. Larger codes share the last slot.
const numCodes = 136

// errorCounts counts response error codes by API. Errors are rare, so it is not striped.
type errorCounts [numAPIs][numCodes]atomic.Uint64

func (f *errorCounts) count(api int, code event.Code) {
	if code != event.CodeNone {
		f[api][min(max(int(code)+1, 0), numCodes-1)].Add(1)
	}
}

// countAll counts every error code in a response.
func (f *errorCounts) countAll(api int, reply event.Body) {
	switch r := reply.(type) {
	case *event.ListOffsetsReply:
		countEach(f, api, r.Partitions, func(p *event.ListOffsetsPartitionReply) event.Code { return p.Code })
	case *event.OffsetForLeaderEpochReply:
		countEach(f, api, r.Partitions, func(p *event.EpochEnd) event.Code { return p.Code })
	case *event.DescribeTopicPartitionsReply:
		countEach(f, api, r.Topics, func(t *event.MetadataTopicReply) event.Code { return t.Code })
	case *event.MetadataReply:
		countEach(f, api, r.Topics, func(t *event.MetadataTopicReply) event.Code { return t.Code })
	case *event.CreateTopicsReply:
		countEach(f, api, r.Topics, func(t *event.CreateTopicReply) event.Code { return t.Code })
	case *event.DeleteTopicsReply:
		countEach(f, api, r.Topics, func(t *event.DeleteTopicReply) event.Code { return t.Code })
	case *event.CreatePartitionsReply:
		countEach(f, api, r.Topics, func(t *event.CreatePartitionsResult) event.Code { return t.Code })
	case *event.DeleteRecordsReply:
		countEach(f, api, r.Partitions, func(p *event.DeleteRecordsPartitionReply) event.Code { return p.Code })
	case *event.AlterConfigsReply:
		countEach(f, api, r.Resources, func(c *event.ConfigAlterationReply) event.Code { return c.Code })
	case *event.DescribeConfigsReply:
		countEach(f, api, r.Resources, func(c *event.ConfigResourceReply) event.Code { return c.Code })
	case *event.AlterPartitionReassignmentsReply:
		countEach(f, api, r.Partitions, func(p *event.PartitionResult) event.Code { return p.Code })
	case *event.ElectLeadersReply:
		f.count(api, r.Code)
		countEach(f, api, r.Partitions, func(p *event.PartitionResult) event.Code { return p.Code })
	case *event.FindCoordinatorReply:
		countEach(f, api, r.Coordinators, func(c *event.CoordinatorReply) event.Code { return c.Code })
	case *event.InitProducerIDReply:
		f.count(api, r.Code)
	case *event.AdminReply:
		f.count(api, r.Code)
	case *event.DescribeQuorumReply:
		f.count(api, r.Code)
	}
}

func countEach[T any](f *errorCounts, api int, items []T, code func(*T) event.Code) {
	for i := range items {
		f.count(api, code(&items[i]))
	}
}

// codeName returns Kafka's name for an error code, or its number if the code is unknown.
func codeName(code int) string {
	// kerr maps unknown codes to UNKNOWN_SERVER_ERROR, so compare the code.
	if err := kerr.TypedErrorForCode(int16(code)); err != nil && int(err.Code) == code {
		return err.Message
	}
	return strconv.Itoa(code)
}
