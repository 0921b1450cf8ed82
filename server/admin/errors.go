package admin

import (
	"errors"
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
)

var (
	// ErrNoController is wrapped by errors that are due to the metadata quorum having no reachable leader.
	ErrNoController = errors.New("no active controller")
	// ErrInvalidArgument is wrapped by errors for arguments that are rejected before a change is requested.
	ErrInvalidArgument = errors.New("invalid argument")
)

// brokerError is a Kafka error with the broker's message in place of the code's generic description.
type brokerError struct {
	code *kerr.Error
	text string
}

func (e *brokerError) Error() string { return e.text }
func (e *brokerError) Unwrap() error { return e.code }

// withMessage attaches the broker's message, if any, to a Kafka error. It returns other errors and nil unchanged.
func withMessage(err error, message string) error {
	if code, ok := errors.AsType[*kerr.Error](err); ok && message != "" {
		return &brokerError{code, code.Message + ": " + message}
	}
	return err
}

// ResponseError converts a response's error code to an error, preferring the broker's message to the generic one.
func ResponseError(code int16, reason *string) error {
	err := kerr.ErrorForCode(code)
	if known, ok := errors.AsType[*kerr.Error](err); ok && message(reason) != "" {
		return &brokerError{known, *reason + " (" + known.Message + ")"}
	}
	return err
}

// PartitionResult is the outcome of a request for one partition. Error is empty on success.
type PartitionResult struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Error     string `json:"error,omitempty"`
}

func (v *PartitionResult) setError(code int16, reason *string) {
	if err := ResponseError(code, reason); err != nil {
		v.Error = ErrorText(err)
	}
}

// ResultsError returns an error listing every failed partition, or nil if none failed. condition completes the
// sentence "N of M partition(s) ...".
func ResultsError(results []PartitionResult, condition string) error {
	var lines []string
	for _, v := range results {
		if v.Error != "" {
			lines = append(lines, fmt.Sprintf("  %s-%d: %s", v.Topic, v.Partition, v.Error))
		}
	}
	if len(lines) == 0 {
		return nil
	}
	return fmt.Errorf("%d of %d partition(s) %s:\n%s", len(lines), len(results), condition, strings.Join(lines, "\n"))
}
