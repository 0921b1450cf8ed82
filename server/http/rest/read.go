package rest

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"net/http"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/highwater-log/highwater/server/admin/logs"
	"github.com/highwater-log/highwater/server/http/gateway"
)

const (
	defaultReadBytes = 1 << 20
	maxReadBytes     = 4 << 20
	maxReadMemory    = 4 * maxReadBytes // see outgoingMemory
	maxWait          = 30 * time.Second
	// maxStream makes the client reconnect, and so authenticate again.
	maxStream = 10 * time.Minute
	// maxFetchWait is also the interval of a stream's keep-alive comments.
	maxFetchWait = 5 * time.Second
)

// reader reads one partition, and follows its leader.
type reader struct {
	logs.Cursor
	request  *gateway.Request
	maxBytes int
	release  func() // of the memory for the last messages
}

// newReader starts at position, which is a value of the parameter offset.
func newReader(r *gateway.Request, position string) (*reader, error) {
	partition, badPartition := r.QueryInt("partition", 0, 0, math.MaxInt32)
	maxBytes, badSize := r.QueryInt("max_bytes", defaultReadBytes, 1, math.MaxInt32)
	offset, badOffset := strconv.ParseInt(position, 10, 64)
	timestamp, named := map[string]int64{"": logs.Earliest, "beginning": logs.Earliest, "end": logs.Latest}[position]
	isolation := cmp.Or(r.URL.Query().Get("isolation"), "read_committed")
	switch {
	case badPartition != nil || badSize != nil:
		return nil, cmp.Or(badPartition, badSize)
	case badOffset != nil && !named:
		return nil, gateway.Invalidf("offset must be an integer, beginning or end, not %.30q", position)
	case isolation != "read_committed" && isolation != "read_uncommitted":
		return nil, gateway.Invalidf("isolation must be read_committed or read_uncommitted, not %.30q", isolation)
	}
	t, err := r.Topic()
	if err != nil {
		return nil, err
	}
	rd := &reader{request: r, maxBytes: int(min(maxBytes, maxReadBytes)), release: func() {}}
	rd.Topic, rd.Partition, rd.Offset, rd.Uncommitted = t, int32(partition), offset, isolation != "read_committed"
	if err := t.Check(rd.Partition); err != nil || !named {
		return rd, err
	}
	if timestamp == logs.Latest && !rd.Uncommitted { // the high watermark may be inside an open transaction
		timestamp = logs.LastStable
	}
	return rd, untilSettled(r, t, func() error {
		rd.Offset = rd.offsetAt(timestamp)
		if rd.Offset < 0 {
			return fmt.Errorf("partition %s-%d: %w", t.Name, partition, kerr.LeaderNotAvailable)
		}
		return nil
	})
}

func (rd *reader) offsetAt(timestamp int64) int64 {
	found := logs.Offsets(rd.request.Context(), rd.request.Kafka(), timestamp, rd.Topic.Only(rd.Partition))
	return found[rd.Topic.Name][rd.Partition]
}

// next returns the messages of one Fetch that waits until the given time at most.
func (rd *reader) next(until time.Time) (messages []outgoing, err error) {
	r, size, limit := rd.request, 0, min(rd.maxBytes, rd.request.ReadShare())
	memory, memoryLimit := 0, min(maxReadMemory, r.ReadShare())
	rd.release()
	err = untilSettled(r, rd.Topic, func() error {
		wait := min(time.Until(until), maxFetchWait)
		return rd.Read(r.Context(), r.Kafka(), int32(limit), wait, func(record logs.Record) bool {
			fits := size+len(record.Encoded) <= limit && memory+outgoingMemory(record) <= memoryLimit
			if len(messages) == maxMessages || len(messages) > 0 && !fits {
				return false
			}
			messages, size = append(messages, newOutgoing(record)), size+len(record.Encoded)
			memory += outgoingMemory(record)
			return true
		})
	})
	if errors.Is(err, kerr.OffsetOutOfRange) {
		err = gateway.Errorf(http.StatusRequestedRangeNotSatisfiable, kerr.OffsetOutOfRange.Message,
			"offset %d is outside %s-%d, which starts at %d and ends at %d", rd.Offset, rd.Topic.Name, rd.Partition,
			rd.offsetAt(logs.Earliest), rd.offsetAt(logs.Latest))
	}
	if err == nil {
		rd.release, err = r.Reserve(int64(memory))
	}
	return messages, err
}

func poll(w http.ResponseWriter, r *gateway.Request) error {
	wait, err := r.QueryInt("wait_ms", 0, 0, maxWait.Milliseconds())
	if err != nil {
		return err
	}
	rd, err := newReader(r, r.URL.Query().Get("offset"))
	if err != nil {
		return err
	}
	for until := time.Now().Add(time.Duration(wait) * time.Millisecond); ; {
		from := rd.Offset
		messages, err := rd.next(until)
		if len(messages) == 0 {
			err = cmp.Or(r.CheckQuota(), err)
		}
		if err != nil {
			return err
		}
		if len(messages) > 0 {
			return gateway.WriteJSON(w, http.StatusOK, struct {
				Partition     int32      `json:"partition"`
				Messages      []outgoing `json:"messages"`
				HighWatermark int64      `json:"high_watermark"`
				NextOffset    int64      `json:"next_offset"`
			}{rd.Partition, messages, rd.HighWatermark, rd.Offset})
		}
		// Skipping aborted records may outlast the wait, so that 204 normally means the end of the log.
		if late := time.Since(until); late >= 0 && rd.Offset == from || late > maxFetchWait {
			w.Header().Set("Next-Offset", strconv.FormatInt(rd.Offset, 10))
			w.WriteHeader(http.StatusNoContent)
			return nil
		}
	}
}

// stream sends server-sent events, whose ID is the last offset that the client need not read again.
func stream(w http.ResponseWriter, r *gateway.Request) error {
	duration, err := r.QueryInt("duration_ms", maxStream.Milliseconds(), 0, maxStream.Milliseconds())
	if err != nil {
		return err
	}
	position := r.URL.Query().Get("offset")
	if id := r.Header.Get("Last-Event-ID"); id != "" {
		last, err := strconv.ParseInt(id, 10, 63)
		if err != nil {
			return gateway.Invalidf("Last-Event-ID must be the ID of an event, not %.30q", id)
		}
		position = strconv.FormatInt(last+1, 10)
	}
	rd, err := newReader(r, position)
	if err != nil {
		return err
	}
	next, until := rd.Offset, time.Now().Add(time.Duration(duration)*time.Millisecond)
	messages, err := rd.next(time.Now())
	if err != nil {
		return err
	}
	w.Header().Set("Content-Type", gateway.EventStream)
	w.Header().Set("X-Accel-Buffering", "no")
	// The first ID lets a stream from the end resume without a gap, even before its first message.
	events := appendPosition([]byte("retry: 1000\n"), "start", next)
	for err == nil || errors.Is(err, kerr.ThrottlingQuotaExceeded) { // the next Fetch waits for the quota
		for i := range messages {
			data, _ := json.Marshal(&messages[i]) // cannot fail
			events = fmt.Appendf(events, "id: %d\ndata: %s\n\n", messages[i].Offset, data)
			next = messages[i].Offset + 1
		}
		// Otherwise a reconnect would fail once retention has deleted the markers or aborted records that were skipped.
		if len(messages) == 0 && next < rd.Offset {
			events, next = appendPosition(events, "progress", rd.Offset), rd.Offset
		}
		if len(events) == 0 {
			events = []byte(": keep-alive\n\n")
		}
		if !sendEvents(w, events) || r.Method == http.MethodHead || time.Now().After(until) {
			return nil
		}
		events = nil
		messages, err = rd.next(until)
	}
	if r.Context().Err() == nil {
		sendEvents(w, gateway.Classify(err).Event())
	}
	return nil
}

// appendPosition appends an event from which the client can resume at the offset next.
func appendPosition(events []byte, name string, next int64) []byte {
	return fmt.Appendf(events, "id: %d\nevent: %s\ndata: {\"offset\":%d}\n\n", next-1, name, next)
}

// sendEvents reports whether the client is still reading.
func sendEvents(w http.ResponseWriter, events []byte) bool {
	c := http.NewResponseController(w)
	_ = c.SetWriteDeadline(time.Now().Add(gateway.Timeout)) // the write reports any failure
	_, err := w.Write(events)
	return err == nil && c.Flush() == nil
}
