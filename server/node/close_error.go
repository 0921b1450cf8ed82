package node

import (
	"errors"
	"os"

	"github.com/highwater-log/highwater/server/metrics"
)

// closeError closes a connection for a known reason. Any other error counts as a network failure.
type closeError struct {
	reason metrics.CloseReason
	detail string
}

// Error implements error.
func (e *closeError) Error() string { return e.detail }

// fail closes the connection because of err.
func (c *connection) fail(err error) {
	reason := metrics.NetworkError
	if e := (*closeError)(nil); errors.As(err, &e) {
		reason = e.reason
	}
	c.close(reason, err.Error())
}

// classifyWriteError turns a write timeout into a slow-reader error.
func classifyWriteError(err error) error {
	if errors.Is(err, os.ErrDeadlineExceeded) {
		return &closeError{metrics.SlowReader, "write timeout: the client reads responses too slowly"}
	}
	return err
}
