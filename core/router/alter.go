package router

import "github.com/highwater-log/highwater/core/event"

// alterTime is how long an AlterConfigs request waits for home: the request itself has no time, and this is how long
// Kafka's clients wait by default.
const alterTime = 30 * event.Second

// growWait is a CreatePartitions request at home.
type growWait struct {
	atHome
	req *event.CreatePartitions
}

// createPartitions hands the request to home, which answers when the partitions are committed and known to every
// machine.
func (f *Router) createPartitions(now event.Time, t event.RequestID, req *event.CreatePartitions, out *event.Buf) {
	f.room.Park(t, now+event.Time(max(req.TimeoutMs, 0))*event.Millisecond, &growWait{atHome: atHome{t}, req: req})
	out.SendMachine(event.MetadataManager, t, req)
}

func (w *growWait) onReply(f *Router, _ *event.Event, m *event.CreatePartitionsReply, out *event.Buf) {
	f.finish(w.requestID, m, out)
}

// expire says that the outcome is not known: the partitions may still be made.
func (w *growWait) expire(_ *Router, out *event.Buf) {
	reply := &event.CreatePartitionsReply{}
	for _, t := range w.req.Topics {
		reply.Topics = append(reply.Topics, event.GrowTopicReply{
			Code: event.CodeRequestTimedOut, Reason: "The partitions may still be created.", Name: t.Name,
		})
	}
	out.Reply(w.requestID, reply)
}

// alterWait is an AlterConfigs request at home.
type alterWait struct {
	atHome
	req *event.AlterConfigs
}

// alterConfigs hands the request to home, which answers when the change is committed and every machine was told: a batch
// that is sent after the answer is judged by it.
func (f *Router) alterConfigs(now event.Time, t event.RequestID, req *event.AlterConfigs, out *event.Buf) {
	f.room.Park(t, now+alterTime, &alterWait{atHome: atHome{t}, req: req})
	out.SendMachine(event.MetadataManager, t, req)
}

func (w *alterWait) onReply(f *Router, _ *event.Event, m *event.AlterConfigsReply, out *event.Buf) {
	f.finish(w.requestID, m, out)
}

// expire says that the outcome is not known: the change may still be made.
func (w *alterWait) expire(_ *Router, out *event.Buf) {
	reply := &event.AlterConfigsReply{}
	for _, r := range w.req.Resources {
		reply.Resources = append(reply.Resources, event.ConfigAlterationReply{
			Code: event.CodeRequestTimedOut, Reason: "The configuration may still be changed.", Type: r.Type, Name: r.Name,
		})
	}
	out.Reply(w.requestID, reply)
}
