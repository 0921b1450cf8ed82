package admin

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/highwater-log/highwater/server/retry"
)

func TestRetry(t *testing.T) {
	for _, c := range []struct {
		name    string
		timeout time.Duration
		last    int // the attempt that does not ask for another
		want    string
	}{
		{"pauses double up to the limit", time.Hour, 5, "[0s 1s 3s 6s 9s]"},
		{"the context ends during a pause", 2 * time.Second, 5, "[0s 1s]"},
		{"the context has ended", 0, 5, "[0s]"},
		{"the first attempt is final", time.Hour, 1, "[0s]"},
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), c.timeout)
			defer cancel()
			var times []time.Duration
			var last error
			start := time.Now()
			err := retry.Do(ctx, retry.Backoff{First: time.Second, Max: 3 * time.Second}, func() (bool, error) {
				times = append(times, time.Since(start))
				last = errors.New("failed")
				return len(times) < c.last, last
			})
			if fmt.Sprint(times) != c.want || !errors.Is(err, last) {
				t.Errorf("%s: attempts at %v returned %v, want %s and the last error", c.name, times, err, c.want)
			}
		})
	}
}

// A coordinator that fails in the middle of a request must make the client reload the list of brokers.
func TestNewClient_RefreshesAfterCoordinatorFails(t *testing.T) {
	versions := kversion.Stable()
	versions.SetMaxKeyVersion(kmsg.ApiVersions.Int16(), -1) // so that the broker need not respond to anything
	for _, key := range []kmsg.Key{
		kmsg.OffsetFetch, kmsg.DescribeGroups, kmsg.ConsumerGroupDescribe, kmsg.ShareGroupDescribe,
		kmsg.StreamsGroupDescribe, kmsg.DescribeShareGroupOffsets, kmsg.DeleteGroups, kmsg.DescribeTransactions,
	} {
		ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
		dial := func(context.Context, string, string) (net.Conn, error) {
			client, broker := net.Pipe()
			go func() {
				defer broker.Close()
				frame := make([]byte, 4096)
				if _, err := broker.Read(frame); err == nil && kmsg.Key(frame[5]) == kmsg.Metadata {
					cancel()
				}
			}()
			return client, nil
		}
		cl, err := NewClient(t.Context(), "test", kgo.Dialer(dial), kgo.MaxVersions(versions))
		if err != nil {
			t.Fatal(err)
		}
		// The refresh can find the connection closed before the request returns, which then gets franz-go's own error.
		_, err = cl.SeedBrokers()[0].Request(t.Context(), key.Request())
		if !errors.Is(err, io.EOF) && !kgo.IsRetryableBrokerErr(err) {
			t.Fatalf("%s: got %v, want a closed connection", key.Name(), err)
		}
		<-ctx.Done()
		if !errors.Is(ctx.Err(), context.Canceled) {
			t.Errorf("no Metadata request followed a failed %s", key.Name())
		}
		cl.Close()
	}
}
