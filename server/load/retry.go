package load

import (
	"context"
	"errors"
	"io"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/highwater-log/highwater/server/retry"
)

const retryPause = 50 * time.Millisecond

// errNoBroker means that no other broker could take over from one that has refused a connection.
var errNoBroker = errors.New("no broker responds")

// isRetriable reports whether a request that has failed with err may succeed later, or on another broker.
func isRetriable(err error) bool {
	for _, lost := range []error{io.EOF, io.ErrUnexpectedEOF, syscall.ECONNREFUSED, syscall.ECONNRESET, syscall.EPIPE} {
		if errors.Is(err, lost) {
			return !errors.Is(err, errNoBroker)
		}
	}
	return kerr.IsRetriable(err)
}

// retry repeats attempt while its error is retriable, for up to Timeout. If the context ends first, retry returns its
// error together with the last retriable one.
func (p *Plan) retry(ctx context.Context, attempt func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, p.Timeout)
	defer cancel()
	var last error
	err := retry.Do(ctx, retry.Every(retryPause), func() (bool, error) {
		err := attempt(ctx)
		if isRetriable(err) {
			last = err
		}
		return isRetriable(err), err
	})
	if err != nil && ctx.Err() != nil {
		return errors.Join(last, ctx.Err())
	}
	return err
}
