package load

import (
	"context"
	"errors"
	"io"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
)

func TestRetry_EndsAtTheFirstErrorThatIsNotRetriable(t *testing.T) {
	errs := []error{
		&PartitionError{Err: kerr.NotLeaderForPartition}, kerr.CoordinatorLoadInProgress, io.EOF,
		kerr.TopicAuthorizationFailed, nil,
	}
	err := (&Plan{Timeout: time.Minute}).retry(t.Context(), func(context.Context) error {
		next := errs[0]
		errs = errs[1:]
		return next
	})
	if !errors.Is(err, kerr.TopicAuthorizationFailed) {
		t.Errorf("got %v, want the denial", err)
	}
}

func TestRetry_ReportsTheLastErrorWhenItsContextEnds(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	err := (&Plan{Timeout: time.Minute}).retry(ctx, func(context.Context) error {
		cancel()
		return kerr.LeaderNotAvailable
	})
	if !errors.Is(err, kerr.LeaderNotAvailable) || !errors.Is(err, context.Canceled) {
		t.Errorf("got %v, want the broker's error and the context's", err)
	}
}
