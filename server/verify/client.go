package verify

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/core/acl"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/server/admin"
	"github.com/highwater-log/highwater/server/retry"
)

const (
	clientID         = "highwater-verify"
	retryPause       = 50 * time.Millisecond
	noResponse       = "no response"
	connectionClosed = "connection closed"
)

var errOmitted = errors.New("the response omits what was requested")

// ProducerOptions returns the options of an idempotent producer that sends each record at once, uncompressed and to
// the partition that the record names. timeout is how long a broker may wait for its replicas. Two goroutines
// must not share the result, because NewClient of franz-go 1.22.2 writes to the list of codecs in it.
func ProducerOptions(timeout time.Duration) []kgo.Opt {
	return []kgo.Opt{
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerLinger(0), kgo.UnknownTopicRetries(-1),
		kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProduceRequestTimeout(timeout),
	}
}

// clientOptions shorten franz-go's timeouts and pauses, which would otherwise dominate the length of an outage.
func (r *Run) clientOptions() []kgo.Opt {
	return append(slices.Clip(r.config.Options),
		kgo.ClientID(clientID), kgo.RequestTimeoutOverhead(r.config.RequestTimeout/2), kgo.AlwaysRetryEOF(),
		kgo.MetadataMinAge(retryPause), kgo.RetryBackoffFn(retry.Every(retryPause).Pause))
}

// client is a Kafka client that connects on first use, and again after close. Only one goroutine may use it.
type client struct {
	run     *Run
	meter   *meter // receives the errors that franz-go retries; may be nil
	options []kgo.Opt
	kafka   *kgo.Client
	detach  func() bool
}

func (c *client) open() (*kgo.Client, error) {
	if c.kafka != nil {
		return c.kafka, nil
	}
	var observe []kgo.Opt
	if c.meter != nil {
		observe = []kgo.Opt{kgo.WithLogger(observer{c.meter}), kgo.WithHooks(observer{c.meter})}
	}
	kafka, err := admin.NewClient(c.run.ctx, clientID, slices.Concat(c.run.clientOptions(), observe, c.options)...)
	if err != nil {
		return nil, err
	}
	c.kafka = kafka
	c.detach = context.AfterFunc(c.run.ctx, kafka.Close) // Only Close makes a producer give up its records.
	return kafka, nil
}

func (c *client) close() {
	if c.kafka != nil && c.detach() {
		c.kafka.Close()
	}
	c.kafka = nil
}

// observer passes on the errors that franz-go handles on its own. Only its log has the error codes of partitions.
type observer struct{ meter *meter }

// Level implements kgo.Logger.
func (observer) Level() kgo.LogLevel { return kgo.LogLevelInfo }

// Log implements kgo.Logger.
func (o observer) Log(_ kgo.LogLevel, _ string, pairs ...any) {
	for _, value := range pairs {
		if err, ok := value.(error); ok {
			o.meter.note(err)
		}
	}
}

// OnBrokerE2E implements kgo.HookBrokerE2E.
func (o observer) OnBrokerE2E(_ kgo.BrokerMetadata, _ int16, e2e kgo.BrokerE2E) {
	if err := e2e.Err(); err != nil {
		o.meter.note(err)
	}
}

// isCanceled reports whether err is due to the run itself, and says nothing about the cluster.
func isCanceled(err error) bool {
	return errors.Is(err, context.Canceled) || errors.Is(err, kgo.ErrClientClosed) || errors.Is(err, net.ErrClosed)
}

// isSlow reports whether a correct broker may cause err again and again, merely by being slow.
func isSlow(err error) bool {
	return slices.Contains([]string{
		noResponse, connectionClosed, errNotVisible.Error(), kerr.RequestTimedOut.Message,
		kerr.ThrottlingQuotaExceeded.Message, kerr.CoordinatorLoadInProgress.Message,
	}, describeError(err))
}

// describeError returns a short text that is the same for all errors of one kind.
func describeError(err error) string {
	if code, ok := errors.AsType[*kerr.Error](err); ok {
		return code.Message
	}
	if _, ok := errors.AsType[*kgo.ErrDataLoss](err); ok {
		return "log truncated"
	}
	network, _ := errors.AsType[*net.OpError](err)
	switch {
	case isCanceled(err), errors.Is(err, context.DeadlineExceeded), errors.Is(err, os.ErrDeadlineExceeded):
		return noResponse
	case network != nil && network.Op == "dial" && network.Addr != nil:
		return "cannot connect to " + network.Addr.String()
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF), errors.Is(err, syscall.ECONNRESET),
		errors.Is(err, syscall.EPIPE), strings.Contains(err.Error(), "connection has died"): // franz-go hides the type.
		return connectionClosed
	}
	for errors.Unwrap(err) != nil {
		err = errors.Unwrap(err)
	}
	return fmt.Sprintf("%.120s", err)
}

// deniedResource returns the kind of resource to which err denies access, or 0.
func deniedResource(err error) event.ACLResource {
	for _, kind := range []event.ACLResource{event.ACLTopic, event.ACLGroup, event.ACLTransactionalID} {
		if errors.Is(err, kerr.ErrorForCode(int16(acl.DenialCode(kind)))) {
			return kind
		}
	}
	return 0
}

// denialRemedy names the permission that every run needs on a kind of resource, and the command that grants it.
func (r *Run) denialRemedy(kind event.ACLResource) string {
	text := acl.Denial{Principal: r.principal, Operation: event.ACLAll, Resource: kind, Name: Prefix}.String()
	return strings.TrimSuffix(strings.Replace(text, Prefix, Prefix+"*", 1), "`") + " --prefixed`"
}
