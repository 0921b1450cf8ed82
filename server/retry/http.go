package retry

import (
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"time"
)

// StatusError is an HTTP response that says that the request may succeed later.
type StatusError struct {
	Status int
	After  time.Duration // from the header Retry-After, or 0
}

func (e *StatusError) Error() string { return fmt.Sprintf("status %d", e.Status) }

// CheckStatus returns a *StatusError if the server is overloaded or failing, and otherwise nil.
func CheckStatus(resp *http.Response) error {
	status := resp.StatusCode
	if status != http.StatusTooManyRequests && (status < 500 || status == http.StatusNotImplemented) {
		return nil
	}
	e, after := &StatusError{Status: status}, resp.Header.Get("Retry-After")
	if seconds, err := strconv.ParseUint(after, 10, 31); err == nil {
		e.After = time.Duration(seconds) * time.Second
	} else if at, err := http.ParseTime(after); err == nil {
		e.After = max(time.Until(at), 0)
	}
	return e
}

// IsStatus reports whether err wraps a *StatusError.
func IsStatus(err error) bool {
	_, ok := errors.AsType[*StatusError](err)
	return ok
}

// Transport repeats the requests of a library that does not do so itself, and returns the last response. A request
// other than GET may have taken effect despite a server error, so it is repeated only after status 429.
type Transport struct {
	Base http.RoundTripper
	Policy
}

// RoundTrip implements http.RoundTripper.
func (t Transport) RoundTrip(req *http.Request) (resp *http.Response, err error) {
	_ = t.Do(req.Context(), IsStatus, func() error { // The result is in resp and err.
		if resp != nil {
			_ = resp.Body.Close() // It is not read.
			resp, req = nil, req.Clone(req.Context())
			if req.GetBody != nil {
				req.Body, err = req.GetBody()
				if err != nil {
					return nil
				}
			}
		}
		resp, err = t.Base.RoundTrip(req) //nolint:bodyclose // by the next attempt or the caller
		if err != nil || req.Body != nil && req.GetBody == nil ||
			req.Method != http.MethodGet && resp.StatusCode != http.StatusTooManyRequests {
			return nil
		}
		return CheckStatus(resp)
	})
	return resp, err
}
