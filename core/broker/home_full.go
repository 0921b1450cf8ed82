package broker

import "github.com/highwater-log/highwater/core/event"

// noRoomFor refuses a request that would make something on a full file system, with a code that clients ask again after (DISK7); nil for one
// that may make room, or needs none.
func noRoomFor(body event.Body) event.Body {
	const code, reason = event.CodeKafkaStorageError, "the file system of the data directory is full; nothing was created"
	switch req := body.(type) {
	case *event.CreateTopics:
		if req.ValidateOnly {
			return nil
		}
		reply := &event.CreateTopicsReply{}
		for _, t := range req.Topics {
			reply.Topics = append(reply.Topics, event.CreateTopicReply{Code: code, Reason: reason, Name: t.Name, Partitions: -1, Replicas: -1})
		}
		return reply
	case *event.CreatePartitions:
		if req.ValidateOnly {
			return nil
		}
		reply := &event.CreatePartitionsReply{}
		for _, t := range req.Topics {
			reply.Topics = append(reply.Topics, event.GrowTopicReply{Code: code, Reason: reason, Name: t.Name})
		}
		return reply
	case *event.AutoCreate:
		codes := make([]event.Code, len(req.Names))
		for i := range codes {
			codes[i] = event.CodeLeaderNotAvailable // what makes any client ask for the topic again
		}
		return &event.AutoCreated{Codes: codes}
	}
	return nil
}
