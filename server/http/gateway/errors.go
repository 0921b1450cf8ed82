package gateway

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/highwater-log/highwater/server/admin"
	"github.com/highwater-log/highwater/server/admin/groups"
)

// Error is an error response. Schema registry clients understand its JSON form too.
type Error struct {
	Status     int           `json:"error_code"`
	Name       string        `json:"error"` // Kafka's name, if Kafka has one
	Message    string        `json:"message"`
	RetryAfter time.Duration `json:"-"`
}

func (e *Error) Error() string { return e.Message }

// Errors that precede a handler.
var (
	ErrUnauthenticated = Errorf(http.StatusUnauthorized, "AUTHENTICATION_FAILED",
		"missing or invalid credentials: send a user and password (Basic), a token (Bearer) or a client certificate")
	ErrStarting = Errorf(http.StatusServiceUnavailable, "BROKER_NOT_AVAILABLE", "the broker is starting")
)

// Errorf returns an *Error.
func Errorf(status int, name, format string, args ...any) error {
	return &Error{Status: status, Name: name, Message: fmt.Sprintf(format, args...)}
}

// Invalidf returns an *Error for malformed input.
func Invalidf(format string, args ...any) error {
	return Errorf(http.StatusBadRequest, "INVALID_REQUEST", format, args...)
}

// Classify returns the response for an error. Any error that it does not know is a failure to reach a broker.
func Classify(err error) *Error {
	if e, ok := errors.AsType[*Error](err); ok {
		return e
	}
	e := &Error{Status: http.StatusServiceUnavailable, Name: "BROKER_NOT_AVAILABLE", Message: admin.ErrorText(err)}
	switch code, ok := errors.AsType[*kerr.Error](err); {
	case ok:
		e.Status, e.Name = statusOf(code), code.Message
	case errors.Is(err, admin.ErrInvalidArgument):
		e.Status, e.Name = http.StatusBadRequest, kerr.InvalidRequest.Message
	case errors.Is(err, groups.ErrNotFound):
		e.Status, e.Name = http.StatusNotFound, kerr.GroupIDNotFound.Message
	case errors.Is(err, groups.ErrActive):
		e.Status, e.Name = http.StatusConflict, kerr.NonEmptyGroup.Message
	case errors.Is(err, context.DeadlineExceeded):
		e.Name = kerr.RequestTimedOut.Message
	}
	return e
}

func statusOf(code *kerr.Error) int {
	switch code {
	case kerr.TopicAuthorizationFailed, kerr.GroupAuthorizationFailed, kerr.ClusterAuthorizationFailed,
		kerr.TransactionalIDAuthorizationFailed:
		return http.StatusForbidden
	case kerr.UnknownTopicOrPartition, kerr.UnknownTopicID, kerr.GroupIDNotFound, kerr.TransactionalIDNotFound:
		return http.StatusNotFound
	case kerr.TopicAlreadyExists, kerr.NonEmptyGroup, kerr.UnknownMemberID, kerr.RebalanceInProgress,
		kerr.IllegalGeneration, kerr.ProducerFenced, kerr.InvalidProducerEpoch, kerr.InvalidProducerIDMapping,
		kerr.InvalidTxnState, kerr.OutOfOrderSequenceNumber, kerr.DuplicateSequenceNumber, kerr.UnknownProducerID,
		kerr.TransactionAbortable:
		return http.StatusConflict
	case kerr.OffsetOutOfRange:
		return http.StatusRequestedRangeNotSatisfiable
	case kerr.ThrottlingQuotaExceeded:
		return http.StatusTooManyRequests
	case kerr.UnknownServerError:
		return http.StatusInternalServerError
	}
	if code.Retriable || code == kerr.ConcurrentTransactions {
		return http.StatusServiceUnavailable
	}
	return http.StatusBadRequest
}

func (e *Error) temporary() bool {
	return e.Status == http.StatusTooManyRequests || e.Status == http.StatusServiceUnavailable
}

func (e *Error) retrySeconds() int { return int(e.RetryAfter/time.Second) + 1 }

// SetRetryAfter sets the header if the request is worth repeating.
func (e *Error) SetRetryAfter(w http.ResponseWriter) {
	if e.temporary() {
		w.Header().Set("Retry-After", strconv.Itoa(e.retrySeconds()))
	}
}

// Event returns e as a server-sent event.
func (e *Error) Event() []byte {
	data, _ := json.Marshal(e) // cannot fail
	return fmt.Appendf(nil, "retry: %d\nevent: error\ndata: %s\n\n", 1000*e.retrySeconds(), data)
}

// maxDiscardedBytes limits how much of a refused request is read.
const maxDiscardedBytes = 8 * MaxBodyBytes

// WriteError writes the response for err.
func WriteError(w http.ResponseWriter, r *http.Request, err error) {
	// Many clients read only after they have sent the whole body, and would otherwise see just a connection reset.
	if r.Header.Get("Expect") == "" {
		_, _ = io.CopyN(io.Discard, r.Body, maxDiscardedBytes) // ends at the read deadline at the latest
	}
	e := Classify(err)
	// EventSource stops reconnecting after any status but 200.
	if e.temporary() && r.Header.Get("Last-Event-ID") != "" && r.Header.Get("Accept") == EventStream {
		w.Header().Set("Content-Type", EventStream)
		_, _ = w.Write(e.Event()) // fails only if the client has disconnected
		return
	}
	e.SetRetryAfter(w)
	_ = WriteJSON(w, e.Status, e) // an Error always encodes
}
