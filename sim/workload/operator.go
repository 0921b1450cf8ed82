package workload

import (
	"fmt"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/sim/fault"
)

// Operations of the explorer in runs with several disks or an upgrade.
const (
	DoFinalize        = "finalize"
	DoDescribeLogDirs = "describe-log-dirs"
	DoMoveReplicas    = "move-replicas"
	DoCordon          = "cordon"
)

// AddOperator adds an explorer that keeps describing the data directories and trying to finalize the newest level.
func AddOperator(p *fault.Plan) {
	h, s := &p.Header, fault.NewRand(p.Header.Seed, fault.StreamDiskLoss, 2).Seq()
	for range 40 {
		op := fault.Op{
			Client: len(h.Clients), Do: DoDescribeLogDirs, Topic: s.Below(len(h.Topics)), Variant: uint32(s.Next()),
			Pause: event.Time(s.LogBetween(20, 500)) * event.Millisecond,
		}
		if h.Upgrade && s.OneIn(2) {
			op.Do = DoFinalize
		}
		if h.DiskChanges && op.Do != DoFinalize {
			op.Do = fault.Pick(s, DoDescribeLogDirs, DoMoveReplicas, DoMoveReplicas, DoCordon)
		}
		p.Ops = append(p.Ops, op)
	}
	explorer := slices.IndexFunc(h.Clients, func(c fault.Client) bool { return c.Role == fault.Explorer })
	h.Clients = append(h.Clients, h.Clients[explorer])
}

func (e *explorer) operate(op *fault.Op, t *topic) experiment {
	if op.Do == DoDescribeLogDirs {
		one := []kmsg.DescribeLogDirsRequestTopic{{Topic: t.Name, Partitions: e.partitions(t)}}
		return experiment{req: &kmsg.DescribeLogDirsRequest{Topics: fault.Pick(e.Seq, nil, one)}}
	}
	return experiment{
		req:     finalizeRequest(e.header.NewLevel()),
		want:    codes(event.CodeNone, event.CodeInvalidUpdateVersion),
		outcome: func(r kmsg.Response) int16 { return r.(*kmsg.UpdateFeaturesResponse).ErrorCode },
	}
}

// changeDisks moves replicas of t to one disk of a broker, or cordons at most one disk. The disk need not exist.
func (e *explorer) changeDisks(op *fault.Op, t *topic) experiment {
	if op.Do == DoMoveReplicas {
		dir := kmsg.AlterReplicaLogDirsRequestDir{
			Dir:    fmt.Sprintf("/disk-%d", e.Below(4)),
			Topics: []kmsg.AlterReplicaLogDirsRequestDirTopic{{Topic: t.Name, Partitions: e.partitions(t)}},
		}
		return experiment{req: &kmsg.AlterReplicaLogDirsRequest{Dirs: []kmsg.AlterReplicaLogDirsRequestDir{dir}}}
	}
	value := fault.Pick(e.Seq, "", "/disk-0", "/disk-1", "/disk-2")
	broker := strconv.Itoa(e.Below(e.header.BrokerCount()))
	return experiment{req: setConfigs(kmsg.ConfigResourceTypeBroker, broker, "cordoned.log.dirs="+value)}
}

func finalizeRequest(level event.Level) *kmsg.UpdateFeaturesRequest {
	return &kmsg.UpdateFeaturesRequest{
		Version: 1, TimeoutMillis: 500, FeatureUpdates: []kmsg.UpdateFeaturesRequestFeatureUpdate{{
			Feature: event.LevelFeature, MaxVersionLevel: int16(level), UpgradeType: event.FeatureUpgrade,
		}},
	}
}

// NewFinalizer returns a client that finalizes the newest feature level once all brokers support it.
func NewFinalizer(id int, h *fault.Header) *Client {
	c := newClient(id, h, memberSpec(h, ""))
	c.role = newTask(c, func(s *script) {
		s.repeatUntil(func() bool {
			r, ok := s.ask(finalizeRequest(h.NewLevel())).(*kmsg.UpdateFeaturesResponse)
			return ok && r.ErrorCode == 0 && (len(r.Results) == 0 || r.Results[0].ErrorCode == 0)
		})
	})
	return c
}
