package disks

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/server/admin"
	"github.com/highwater-log/highwater/server/admin/process"
	"github.com/highwater-log/highwater/server/api"
	"github.com/highwater-log/highwater/server/retry"
)

// Read returns the shards of a broker that are online.
func Read(ctx context.Context, cl admin.Client, broker int32) (shards []Shard, err error) {
	partitions, err := readPartitions(ctx, cl, broker)
	if err != nil {
		return nil, err
	}
	dirs, err := admin.DescribeShards(ctx, cl, broker)
	if err != nil {
		return nil, err
	}
	for _, d := range dirs {
		s := Shard{Path: d.Dir, Cordoned: d.IsCordoned}
		for _, t := range d.Topics {
			for _, p := range t.Partitions {
				r := Replica{Topic: t.Topic, Partition: p.Partition, Bytes: p.Size}
				r.Fixed = len(partitions[r.String()].Replicas) < 2
				if !p.IsFuture {
					s.Replicas = append(s.Replicas, r)
				}
			}
		}
		if d.ErrorCode == 0 {
			shards = append(shards, s)
		}
	}
	return shards, nil
}

// readPartitions returns a broker's view of all partitions, by Replica.String.
func readPartitions(
	ctx context.Context, cl admin.Client, broker int32,
) (map[string]kmsg.MetadataResponseTopicPartition, error) {
	resp, err := kmsg.NewPtrMetadataRequest().RequestWith(ctx, admin.To(cl, broker))
	if err != nil {
		return nil, fmt.Errorf("read the metadata of broker %d: %w", broker, err)
	}
	all := map[string]kmsg.MetadataResponseTopicPartition{}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			if t.Topic != nil {
				all[Replica{Topic: *t.Topic, Partition: p.Partition}.String()] = p
			}
		}
	}
	return all, nil
}

// Executor runs moves.
type Executor struct {
	Client   admin.Client
	MaxMoves int           // replicas that are copied at a time
	Timeout  time.Duration // of one request
	// Report is called when a move has ended. problem is why it was skipped, or "".
	Report func(m Move, problem string)
}

const (
	pollInterval = 250 * time.Millisecond
	// stallLimit is how long a broker may neither finish a move nor change the size of a moving replica.
	stallLimit = 5 * time.Minute
)

// Run makes the moves, which must belong to one broker, and waits until their replicas have switched. It skips
// those that the controller refuses.
func (e *Executor) Run(ctx context.Context, moves []Move) error {
	var copying []Move
	progressAt, copied := process.Now(ctx), int64(0)
	for len(moves)+len(copying) > 0 {
		for ; len(moves) > 0 && len(copying) < e.MaxMoves; moves = moves[1:] {
			problem, err := e.start(ctx, moves[0])
			if err != nil {
				return err
			}
			if problem != "" {
				e.Report(moves[0], problem)
				continue
			}
			copying, progressAt = append(copying, moves[0]), process.Now(ctx)
		}
		left, size, err := e.poll(ctx, copying)
		switch {
		case err != nil:
			return err
		case size != copied || len(left) < len(copying):
			progressAt = process.Now(ctx)
		case len(left) > 0 && process.Since(ctx, progressAt) > stallLimit:
			return fmt.Errorf("broker %d has copied nothing of %s for %s, and keeps the old copy: see "+
				"'highwater cluster status'", left[0].Broker, left[0].Replica, stallLimit)
		}
		copying, copied = left, size
	}
	return nil
}

// start requests a move, and returns why the controller refuses it, or "". The broker responds once its own metadata
// shows the future replica.
func (e *Executor) start(ctx context.Context, m Move) (problem string, err error) {
	ctx, cancel := process.WithTimeout(ctx, e.Timeout)
	defer cancel()
	topics := []kmsg.AlterReplicaLogDirsRequestDirTopic{{Topic: m.Topic, Partitions: []int32{m.Partition}}}
	req := &kmsg.AlterReplicaLogDirsRequest{Dirs: []kmsg.AlterReplicaLogDirsRequestDir{{Dir: m.To, Topics: topics}}}
	resp, err := req.RequestWith(ctx, admin.To(e.Client, m.Broker))
	if err == nil && (len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1) {
		err = errors.New("the response does not name the partition")
	}
	if err == nil {
		err = kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode)
	}
	switch {
	case err == nil:
		return "", nil
	case errors.Is(err, kerr.PolicyViolation):
		return "it is the only replica", nil
	case errors.Is(err, kerr.ReplicaNotAvailable):
		return "the replica no longer exists, or its partition has no leader", nil
	case errors.Is(err, kerr.LogDirNotFound):
		err = errors.New("the broker has no such shard")
	}
	return "", fmt.Errorf("move %s to %s on broker %d: %w", m.Replica, m.To, m.Broker, err)
}

// poll waits briefly, and reports the moves that are complete. It returns the others, and their size in bytes.
func (e *Executor) poll(ctx context.Context, copying []Move) (left []Move, size int64, err error) {
	if len(copying) == 0 {
		return nil, 0, nil
	}
	if err := retry.Sleep(ctx, pollInterval); err != nil {
		return nil, 0, err
	}
	ctx, cancel := process.WithTimeout(ctx, e.Timeout)
	defer cancel()
	req := kmsg.NewPtrDescribeLogDirsRequest()
	api.DescribeShards(req)
	for _, m := range copying {
		req.Topics = append(req.Topics, kmsg.DescribeLogDirsRequestTopic{
			Topic: m.Topic, Partitions: []int32{m.Partition},
		})
	}
	resp, err := req.RequestWith(ctx, admin.To(e.Client, copying[0].Broker))
	if err == nil {
		err = kerr.ErrorForCode(resp.ErrorCode)
	}
	if err != nil {
		return nil, 0, fmt.Errorf("read the sizes of the moving replicas: %w", err)
	}
	for _, m := range copying {
		switch p := findTarget(resp, m); {
		case p == nil:
			e.Report(m, "the new disk has failed, the move was canceled, or the replica no longer exists")
		case p.IsFuture:
			left = append(left, m)
			size += p.Size
		default:
			e.Report(m, "")
		}
	}
	return left, size, nil
}

// findTarget returns the copy in the shard to which m moves its replica, or nil.
func findTarget(resp *kmsg.DescribeLogDirsResponse, m Move) *kmsg.DescribeLogDirsResponseDirTopicPartition {
	for _, d := range resp.Dirs {
		for _, t := range d.Topics {
			for i, p := range t.Partitions {
				if d.Dir == m.To && t.Topic == m.Topic && p.Partition == m.Partition {
					return &t.Partitions[i]
				}
			}
		}
	}
	return nil
}
