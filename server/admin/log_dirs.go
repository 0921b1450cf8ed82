package admin

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/server/api"
)

// LogDir summarizes one data directory. The sizes of its file system are -1 if they are unknown.
type LogDir struct {
	Broker     int32  `json:"broker"`
	Path       string `json:"path"`
	Offline    bool   `json:"offline"`
	Cordoned   bool   `json:"cordoned"`
	Replicas   int    `json:"replicas"`
	Bytes      int64  `json:"bytes"`
	FreeBytes  int64  `json:"free_bytes"`
	TotalBytes int64  `json:"total_bytes"`
	// PreallocatedBytes is freed as the disk fills. ReservedBytes is the shards' journals and reserve files. Neither is
	// part of Bytes, and both are -1 if they are unknown.
	PreallocatedBytes int64 `json:"preallocated_bytes"`
	ReservedBytes     int64 `json:"reserved_bytes"`
}

// DescribeLogDirs returns the data directories of all unfenced brokers, sorted by broker.
func DescribeLogDirs(ctx context.Context, cl Client) (dirs []LogDir, err error) {
	req := kmsg.NewPtrDescribeLogDirsRequest()
	api.RequestTraffic(req)
	for _, shard := range cl.RequestSharded(ctx, req) {
		resp, _ := shard.Resp.(*kmsg.DescribeLogDirsResponse)
		if err = shard.Err; err == nil {
			err = kerr.ErrorForCode(resp.ErrorCode)
		}
		if err != nil {
			return nil, fmt.Errorf("broker %d: %w", shard.Meta.NodeID, err)
		}
		for _, from := range resp.Dirs {
			held := api.HeldSpace(&from)
			d := LogDir{
				Broker: shard.Meta.NodeID, Path: from.Dir, Offline: from.ErrorCode != 0, FreeBytes: from.UsableBytes,
				TotalBytes: from.TotalBytes, Cordoned: from.IsCordoned,
				PreallocatedBytes: held.Preallocated, ReservedBytes: held.Reserved,
			}
			for _, t := range from.Topics {
				for _, p := range t.Partitions {
					d.Replicas, d.Bytes = d.Replicas+1, d.Bytes+p.Size
				}
			}
			dirs = append(dirs, d)
		}
	}
	slices.SortStableFunc(dirs, func(a, b LogDir) int { return cmp.Compare(a.Broker, b.Broker) })
	return dirs, nil
}
