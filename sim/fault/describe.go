package fault

import (
	"fmt"
	"strings"
	"time"
)

// actions maps each valid Fault.Do to a description.
var actions = map[string]string{
	DoKill:              "process killed",
	DoPowerLoss:         "power lost",
	DoStop:              "shutdown requested",
	DoPause:             "process paused",
	DoReset:             "connections reset",
	DoSilence:           "responses dropped",
	DoClog:              "requests delayed",
	DoPartition:         "network partitioned",
	DoBlock:             "connections blocked",
	DoSlow:              "disk slowed down",
	DoStall:             "disk operations stalled",
	DoExchangeAddresses: "restarted at another broker's address",
	DoStartCopy:         "a copy of its disk started",
	DoFull:              "disk full",
	DoDenyAccess:        "files are inaccessible",
	DoUnreadableStart:   "all restart with unreadable metadata",
	DoDeadDisk:          "disk rejects all writes",
	DoReadError:         "unreadable block",
	DoWriteError:        "write fails",
	DoSyncError:         "sync fails and drops data",
	DoBitFlip:           "bit flipped",
	DoZero:              "block zeroed",
	DoStale:             "write lost",
	DoMisdirect:         "write misdirected",
	DoTruncate:          "file truncated",
	DoDeleteFile:        "file deleted",
	DoBackup:            "backup taken",
	DoRestore:           "stale backup restored",
	DoFailDisk:          "one disk failed",
	DoUnmount:           "one disk missing",
	DoAddDisk:           "a disk added",
	DoLoseJournal:       "a journal deleted",
	DoNewDisk:           "one disk replaced",
	DoNewMetadata:       "metadata store lost",
	DoWipe:              "disk wiped",
	DoSwap:              "disk swapped with another broker's",
	DoClockJump:         "wall clock jumps",
	DoClockFreeze:       "wall clock stopped",
	DoDrift:             "monotonic clock drifts",
}

// Describe says what f does, as in "network partitioned between brokers [0] and [1 2] for 1.5s".
func (f *Fault) Describe() string {
	if f.Do == DoOutage {
		return "mirror cut off from its source for " + time.Duration(f.For).String()
	}
	text := actions[f.Do]
	switch {
	case f.Rack && f.All:
		text += " on all brokers of this rack"
	case f.Rack:
		text += ", isolating this broker's rack"
	case f.All:
		text += " on all brokers"
	case f.KeepController:
		text += ", isolating this broker from all but the controller"
	case f.Isolate:
		text += ", isolating this broker"
	case f.Side != nil:
		text += fmt.Sprintf(" between brokers %v and %v", f.Side, f.Other)
	case f.Do == DoReset || f.Do == DoSilence || f.Do == DoClog:
		text += fmt.Sprintf(" on client %d", f.Client)
	case f.Metadata:
		text += " (" + f.Where + " of the metadata store)"
	case f.Where != "":
		text += " (" + f.Where + ")"
	case f.StepMs != 0:
		text += fmt.Sprintf(" by %d ms", f.StepMs)
	}
	if f.Target {
		text += " in the mirror's target"
	}
	if f.Relative {
		text += ", counting from this broker"
	}
	if f.OneWay {
		text += " (one way)"
	}
	if f.For > 0 {
		if f.Do == DoKill || f.Do == DoPowerLoss || f.Do == DoStop {
			text += ", down"
		}
		text += " for " + time.Duration(f.For).Round(100*time.Microsecond).String()
	}
	return text
}

// signatureWords is the length of a signature. Messages state the violation first and then describe state, which
// differs between runs that have the same bug.
const signatureWords = 10

// Signature returns a string that is equal for similar failures: the checker and the start of its message, without
// numbers, partition names and bracketed values.
func (v *Verdict) Signature() string {
	text, _, _ := strings.Cut(v.Text, ";")
	words := []string{string(v.Checker)}
	for word := range strings.FieldsSeq(text) {
		if len(words) <= signatureWords && !strings.ContainsAny(word, `0123456789[]{}"`) {
			words = append(words, word)
		}
	}
	return strings.Join(words, " ")
}
