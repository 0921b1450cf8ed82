package workload

import "github.com/highwater-log/highwater/core/event"

// errorClass is how a producer interprets an error code.
type errorClass uint8

const (
	accepted      errorClass = iota
	retriable                // the batch may or may not have been appended
	rejected                 // this attempt appended nothing, and a retry would fail too
	sequenceError            // the producer ID or its sequence numbers are no longer valid
)

// classifyError classifies a produce error code. ok is false for a code that a valid batch should never get.
func classifyError(code event.Code) (v errorClass, ok bool) {
	switch code {
	case event.CodeNone:
		return accepted, true
	case event.CodeLeaderNotAvailable, event.CodeNotLeaderOrFollower, event.CodeRequestTimedOut,
		event.CodeCoordinatorNotAvailable, event.CodeNotEnoughReplicas, event.CodeNotEnoughReplicasAfter,
		event.CodeKafkaStorageError, event.CodeThrottlingQuotaExceeded, event.CodeUnknownTopicOrPartition,
		event.CodeUnknownTopicID, event.CodeInconsistentTopicID:
		return retriable, true
	case event.CodeMessageTooLarge, event.CodeRecordListTooLarge, event.CodePolicyViolation, event.CodeInvalidTopic,
		event.CodeInvalidTimestamp:
		return rejected, true
	case event.CodeOutOfOrderSequence, event.CodeInvalidProducerEpoch, event.CodeUnknownProducerID:
		return sequenceError, true
	}
	return retriable, false
}

// mayHaveAppended reports whether the batch may be in the log despite the error.
func mayHaveAppended(code event.Code) bool {
	return code == event.CodeRequestTimedOut || code == event.CodeNotEnoughReplicasAfter ||
		code == event.CodeKafkaStorageError
}
