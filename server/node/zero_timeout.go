package node

import "github.com/highwater-log/highwater/core/event"

// warnOfZeroTimeout logs a change of topics that will time out before it starts, as it does in Kafka. The broker's log
// may be the only trace, because librdkafka (confluent-kafka 2.16.2) reports that error as success.
func (c *connection) warnOfZeroTimeout(body event.Body) {
	switch body.(type) {
	case *event.CreateTopics, *event.CreatePartitions, *event.DeleteTopics:
		if body.(event.Request).Descriptor().Timeout > 0 {
			return
		}
		c.server.warnings.warn("zero timeout", "a request to create, grow or delete topics has no effect, because its "+
			"timeout is 0: set a positive one, such as operation_timeout in confluent-kafka",
			"client", c.socket.RemoteAddr().String())
	}
}
