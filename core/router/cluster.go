package router

import "github.com/highwater-log/highwater/core/event"

// clusterWait is a request about the cluster itself, at home.
type clusterWait struct {
	atHome
	quorum bool // it asks for the quorum, and changes nothing
}

// askCluster hands the request to home, which has the active controller answer it. Some of these requests say how long they may take; the others
// have as long as Kafka's clients wait by default.
func (f *Router) askCluster(now event.Time, t event.RequestID, body event.Body, out *event.Buf) {
	w, wait := &clusterWait{atHome: atHome{t}}, alterTime
	switch req := body.(type) {
	case *event.DescribeQuorum:
		w.quorum = true
	case *event.AddVoter:
		wait = event.Time(max(req.TimeoutMs, 0)) * event.Millisecond
	case *event.UpdateFeatures:
		wait = event.Time(max(req.TimeoutMs, 0)) * event.Millisecond
	}
	f.room.Park(t, now+wait, w)
	out.SendMachine(event.MetadataManager, t, body)
}

func (w *clusterWait) onDecided(f *Router, _ *event.Event, m *event.Decided, out *event.Buf) {
	f.finish(w.requestID, m, out)
}

func (w *clusterWait) onQuorum(f *Router, _ *event.Event, m *event.DescribeQuorumReply, out *event.Buf) {
	f.finish(w.requestID, m, out)
}

// expire says that the outcome is not known: it may still come about.
func (w *clusterWait) expire(_ *Router, out *event.Buf) {
	if w.quorum {
		out.Reply(w.requestID, &event.DescribeQuorumReply{
			Code: event.CodeRequestTimedOut, Reason: "The active controller did not answer.", Leader: event.Leader{Node: event.NoNode, Epoch: -1}, HighWatermark: -1,
		})
		return
	}
	out.Reply(w.requestID, &event.Decided{Code: event.CodeRequestTimedOut, Reason: "It may still be done."})
}
