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

// warnClosed logs a close caused by a limit or an invalid request. The client sees only a reset, so the log is the
// only place that names the cause.
func (c *connection) warnClosed(reason metrics.CloseReason, detail string) {
	switch reason {
	case metrics.NoRequest, metrics.BadFrame, metrics.BadRequest, metrics.SlowReader, metrics.SlowSender,
		metrics.RequestMemoryFull, metrics.AuthenticationFailed, metrics.ConnectionQuota:
		c.server.warnings.warn(reason.String(), "connection closed by the broker",
			"client", c.socket.RemoteAddr().String(), "reason", detail)
	}
}
