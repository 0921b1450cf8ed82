package mirror

import "github.com/highwater-log/highwater/core/event"

// attemptFailure is an error that a later attempt may not have. The zero value means none.
type attemptFailure struct {
	cause  event.FailureCause
	reason string
}

// causeOf classifies an error code of the source.
func causeOf(code event.Code) event.FailureCause {
	switch code {
	case event.CodeTopicAuthorizationFailed, event.CodeClusterAuthorizationFailed:
		return event.FailDenied
	case event.CodeUnknownTopicOrPartition, event.CodeUnknownTopicID, event.CodeInconsistentTopicID:
		return event.FailMissing
	case event.CodeCorruptMessage, event.CodeUnsupportedForMessageFmt:
		return event.FailUnreadable
	case event.CodeMessageTooLarge:
		return event.FailMemory
	}
	return event.FailUnavailable
}

// copyOrKeep is the remedy that applies to every stop.
const copyOrKeep = "To copy it again, delete the topic here. To keep it, use promote --force --topic."

// Remedy tells the operator what to do about a partition that is failing or has stopped, and is "" for any other. Its
// commands are those of `highwater mirror`.
func (c *Checkpoint) Remedy() string {
	switch c.Cause {
	case "":
		return failureRemedy(c.Failure)
	case event.StopDeleted:
		return "To continue without those records, use alter --skip-deleted. " + copyOrKeep
	case event.StopCompacted:
		return "To continue at the risk of keeping deleted keys, use alter --skip-compacted. " + copyOrKeep
	case event.StopRecreated:
		return "If the source topic was deleted by mistake, undelete it there, and the copy continues. " + copyOrKeep
	case event.StopDiverged:
		return "First save the records that only the copy has. " + copyOrKeep
	case event.StopTooLarge:
		return "A new copy stops there too, unless the source has deleted the batch. " + copyOrKeep
	case event.StopHanging:
		return "If the source may still end the transaction, use alter --skip-compacted, and promote only after " +
			"it has. " + copyOrKeep + " That aborts the transaction."
	}
	return copyOrKeep
}

func failureRemedy(cause event.FailureCause) string {
	switch cause {
	case event.FailUnreachable:
		return "Repair the source, or use alter --source or --source-config. If it is lost, use promote --force."
	case event.FailDenied:
		return "Add the ACLs at the source, or choose another user with alter --source-config."
	case event.FailUnavailable:
		return "Repair the partition at the source. If it is lost, use promote --force --topic."
	case event.FailMissing:
		return "Undelete the topic at the source, delete it here too, or keep it with promote --force --topic."
	case event.FailChanged:
		return "Wait a few seconds: the copy stops if the source confirms this, and otherwise continues."
	case event.FailUnreadable:
		return "Delete the records up to the end of that batch at the source, and use alter --skip-deleted."
	case event.FailMemory:
		return "Raise memory.max.bytes in this cluster."
	case event.FailNoRoom:
		return "Delete more records at the source. " + copyOrKeep
	case event.FailTarget:
		return "Apply the remedies that highwater cluster status shows for this cluster."
	}
	return ""
}
