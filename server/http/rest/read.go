package rest

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"net/http"
	"slices"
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

// next returns what encode has appended for each message of one Fetch, which waits until the given time at most. The
// caller passes the result to gateway.GiveBuffer.
func (rd *reader) next(until time.Time, encode func([]byte, logs.Record) []byte) (out []byte, err error) {
	r, count, size, limit := rd.request, 0, 0, min(rd.maxBytes, rd.request.ReadShare())
	memory, memoryLimit, fetched := 0, min(maxReadMemory, r.ReadShare()), rd.Fetched
	rd.release()
	err = untilSettled(r, rd.Topic, func() error {
		wait := min(time.Until(until), maxFetchWait)
		return rd.Read(r.Context(), r.Kafka(), int32(limit), wait, func(record logs.Record) bool {
			fits := size+len(record.Encoded) <= limit && memory+outgoingMemory(record) <= memoryLimit
			if count == maxMessages || count > 0 && !fits {
				return false
			}
			if count == 0 {
				out = gateway.TakeBuffer(min(2*(rd.Fetched-fetched), 2*limit, memoryLimit))
			}
			out, count, size = encode(out, record), count+1, size+len(record.Encoded)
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
		rd.release, err = r.Reserve(int64(max(memory, cap(out))))
	}
	return out, err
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
	encode := func(body []byte, record logs.Record) []byte {
		if len(body) == 0 {
			body = fmt.Appendf(body, `{"partition":%d,"messages":[`, rd.Partition)
		}
		return append(appendMessage(body, record), ',')
	}
	for until := time.Now().Add(time.Duration(wait) * time.Millisecond); ; {
		from := rd.Offset
		body, err := rd.next(until, encode)
		if len(body) == 0 {
			err = cmp.Or(r.CheckQuota(), err)
		}
		if err != nil {
			return err
		}
		if len(body) > 0 {
			const end = `,"high_watermark":%d,"next_offset":%d}` + "\n"
			body = fmt.Appendf(endList(body, ']'), end, rd.HighWatermark, rd.Offset)
			gateway.WriteEncoded(w, http.StatusOK, body)
			gateway.GiveBuffer(body)
			return nil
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
	// The first ID lets a stream from the end resume without a gap, even before its first message.
	start := appendPosition([]byte("retry: 1000\n"), "start", next)
	encode := func(events []byte, record logs.Record) []byte {
		next = record.Offset + 1
		events = strconv.AppendInt(append(events, "id: "...), record.Offset, 10)
		return append(appendMessage(append(events, "\ndata: "...), record), "\n\n"...)
	}
	events, err := rd.next(time.Now(), encode)
	if err != nil {
		return err
	}
	w.Header().Set("Content-Type", gateway.EventStream)
	w.Header().Set("X-Accel-Buffering", "no")
	for err == nil || errors.Is(err, kerr.ThrottlingQuotaExceeded) { // the next Fetch waits for the quota
		// Otherwise a reconnect would fail once retention has deleted the markers or aborted records that were skipped.
		if len(events) == 0 && next < rd.Offset {
			events, next = appendPosition(events, "progress", rd.Offset), rd.Offset
		}
		events, start = slices.Insert(events, 0, start...), nil
		if len(events) == 0 {
			events = []byte(": keep-alive\n\n")
		}
		if !sendEvents(w, events) || r.Method == http.MethodHead || time.Now().After(until) {
			return nil
		}
		gateway.GiveBuffer(events)
		events, err = rd.next(until, encode)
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
