package highwatertest

import (
	"cmp"
	"fmt"
	"math"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/sim/fault"
)

func createTopic(w *simulation, name string, partitions int) error {
	if partitions < 1 || partitions > math.MaxInt32 {
		return fmt.Errorf("topic %q has %d partitions, expected a positive 32-bit number", name, partitions)
	}
	resp, ok := w.Request(0, &kmsg.CreateTopicsRequest{
		Version: 4, TimeoutMillis: 30_000,
		Topics: []kmsg.CreateTopicsRequestTopic{{Topic: name, NumPartitions: int32(partitions), ReplicationFactor: -1}},
	}).(*kmsg.CreateTopicsResponse)
	if !ok {
		return fmt.Errorf("create topic %q: the broker closed the connection", name)
	}
	if t := resp.Topics[0]; t.ErrorCode != 0 {
		return fmt.Errorf("create topic %q: error %s: %s", name, event.Code(t.ErrorCode),
			*cmp.Or(t.ErrorMessage, new("")))
	}
	return nil
}

// fetchOffsets requests a group's offsets for all partitions, so that the checkers see them.
func fetchOffsets(w *simulation, group string) {
	w.RunUntil("the offsets of group "+group, func() bool {
		coordinator, err := GroupCoordinator(group).resolve(w)
		if err != nil {
			return true // the cluster has converged, so the offsets topic does not exist
		}
		req := &kmsg.OffsetFetchRequest{Version: 5, Group: group}
		for t := range w.LatestImage().Topics() {
			topic := kmsg.OffsetFetchRequestTopic{Topic: t.Name}
			topic.Partitions = fault.UpTo(t.Count())
			req.Topics = append(req.Topics, topic)
		}
		resp, ok := w.Request(coordinator[0], req).(*kmsg.OffsetFetchResponse)
		if !ok {
			return false
		}
		code := event.Code(resp.ErrorCode)
		return code != event.CodeCoordinatorLoadInProgress && code != event.CodeNotCoordinator &&
			code != event.CodeCoordinatorNotAvailable
	})
}
