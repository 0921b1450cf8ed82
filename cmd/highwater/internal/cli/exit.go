package cli

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/highwater-log/highwater/server/admin"
)

// Exit codes. Scripts rely on them.
const (
	ExitOK             = 0
	ExitError          = 1
	ExitUsage          = 2
	ExitTimeout        = 3
	ExitFinding        = 10 // a health check or verification found a problem
	ExitIncorrect      = 11 // a safety invariant was violated
	ExitStuck          = 12 // a liveness invariant was violated
	ExitNondeterminism = 13
	ExitCheckerUnknown = 14
	ExitPartial        = 15 // the command has finished, but its result lacks what the output lists
	// ExitConfig is EX_CONFIG of sysexits.h: a broker's configuration is invalid, so a restart is pointless. It differs
	// from ExitUsage because the Go runtime also exits with 2 when it crashes and cannot raise SIGABRT.
	ExitConfig = 78
)

// CodedError is an error that determines the process exit code.
type CodedError struct {
	Code int
	err  error
}

func (e *CodedError) Error() string { return e.err.Error() }
func (e *CodedError) Unwrap() error { return e.err }

// WithCode formats an error that makes the process exit with code.
func WithCode(code int, format string, args ...any) error {
	return &CodedError{Code: code, err: fmt.Errorf(format, args...)}
}

// Usagef formats an error for an invalid command line.
func Usagef(format string, args ...any) error {
	return WithCode(ExitUsage, format, args...)
}

// ReportError prints err, if it is not nil, and returns the exit code.
func ReportError(w io.Writer, err error) int {
	if err == nil {
		return ExitOK
	}
	code := ExitError
	var coded *CodedError
	switch {
	case errors.As(err, &coded):
		code = coded.Code
	case errors.Is(err, context.DeadlineExceeded):
		code = ExitTimeout
	}
	Linef(w, "highwater: %s", Message(admin.ErrorText(err)))
	if code == ExitUsage {
		Linef(w, "Run 'highwater --help' or 'highwater COMMAND --help' for usage.")
	}
	return code
}
