package router

import "github.com/highwater-log/highwater/core/event"

// atHome is a request that home sees to.
type atHome struct{ requestID event.RequestID }

// cancel tells home that nobody waits any more. The client may ask for something else by now: what comes late would undo that.
func (w *atHome) cancel(_ *Router, out *event.Buf) {
	out.SendMachine(event.MetadataManager, w.requestID, &event.Forget{})
}

// createWait is a CreateTopics request at home.
type createWait struct {
	atHome
	req *event.CreateTopics
}

// createTopics hands the request to home, which answers when the topics are committed and known to every machine.
func (f *Router) createTopics(now event.Time, t event.RequestID, req *event.CreateTopics, out *event.Buf) {
	f.room.Park(t, now+event.Time(max(req.TimeoutMs, 0))*event.Millisecond, &createWait{atHome: atHome{t}, req: req})
	out.SendMachine(event.MetadataManager, t, req)
}

func (w *createWait) onReply(f *Router, _ *event.Event, m *event.CreateTopicsReply, out *event.Buf) {
	f.finish(w.requestID, m, out)
}

// expire says that the outcome is not known: the topics may still be made.
func (w *createWait) expire(f *Router, out *event.Buf) {
	reply := &event.CreateTopicsReply{}
	for _, t := range w.req.Topics {
		reply.Topics = append(reply.Topics, event.CreateTopicReply{
			Code: event.CodeRequestTimedOut, Reason: "The topic may still be created.", Name: t.Name, Partitions: -1,
			Replicas: -1,
		})
	}
	out.Reply(w.requestID, reply)
}

// deleteWait is a DeleteTopics request at home.
type deleteWait struct {
	atHome
	req *event.DeleteTopics
}

// deleteTopics hands the request to home, which answers when the deletion is committed and known to every machine.
func (f *Router) deleteTopics(now event.Time, t event.RequestID, req *event.DeleteTopics, out *event.Buf) {
	f.room.Park(t, now+event.Time(max(req.TimeoutMs, 0))*event.Millisecond, &deleteWait{atHome: atHome{t}, req: req})
	out.SendMachine(event.MetadataManager, t, req)
}

func (w *deleteWait) onReply(f *Router, _ *event.Event, m *event.DeleteTopicsReply, out *event.Buf) {
	f.finish(w.requestID, m, out)
}

// expire says that the outcome is not known: the topics may still be deleted.
func (w *deleteWait) expire(f *Router, out *event.Buf) {
	reply := &event.DeleteTopicsReply{}
	for _, t := range w.req.Topics {
		reply.Topics = append(reply.Topics, event.DeleteTopicReply{
			Code: event.CodeRequestTimedOut, Reason: "The topic may still be deleted.", Name: t.Name, ID: t.ID,
		})
	}
	out.Reply(w.requestID, reply)
}
