package cli

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/server/admin"
	"github.com/highwater-log/highwater/server/config"
)

// Client holds the connection flags of commands that contact a broker.
type Client struct {
	Bootstrap []string
	Timeout   time.Duration
}

// AddClientFlags registers --bootstrap-server and --timeout.
func (c *Client) AddClientFlags(cmd *cobra.Command) {
	cmd.Flags().StringSliceVarP(&c.Bootstrap, "bootstrap-server", "b", []string{"127.0.0.1:9092"},
		"bootstrap brokers, as `HOST:PORT`,...")
	cmd.Flags().DurationVar(&c.Timeout, "timeout", 30*time.Second, "how long to wait for a broker's response")
}

// Open creates a Kafka client, which the caller must close.
func (c *Client) Open(opts ...kgo.Opt) (*kgo.Client, error) {
	for _, b := range c.Bootstrap {
		if _, err := config.ParseAddress(b); err != nil {
			return nil, Usagef("--bootstrap-server: %w", err)
		}
	}
	base := []kgo.Opt{
		kgo.SeedBrokers(c.Bootstrap...),
		kgo.ClientID("highwater"),
		kgo.RetryTimeout(c.Timeout),
		kgo.DialTimeout(min(c.Timeout, 5*time.Second)),
	}
	return kgo.NewClient(append(base, opts...)...)
}

// DoAdmin is like Do, with a kadm client.
func (c *Client) DoAdmin(ctx context.Context, fn func(ctx context.Context, adm *kadm.Client) error) error {
	return c.Do(ctx, func(ctx context.Context, cl *kgo.Client) error { return fn(ctx, kadm.NewClient(cl)) })
}

// Do connects to the cluster, calls fn under the timeout, and passes its error through Explain.
func (c *Client) Do(ctx context.Context, fn func(ctx context.Context, cl *kgo.Client) error) error {
	cl, err := c.Open()
	if err != nil {
		return err
	}
	defer cl.Close()
	ctx, cancel := context.WithTimeout(ctx, c.Timeout)
	defer cancel()
	if err := c.Ping(ctx, cl); err != nil {
		return err
	}
	return c.Explain(fn(ctx, cl))
}

// Ping checks that a broker responds, so that a wrong address fails at once instead of at the timeout. It uses a
// goroutine because franz-go ignores the context while waiting for a connection's first response.
func (c *Client) Ping(ctx context.Context, cl *kgo.Client) error {
	ctx, cancel := context.WithTimeout(ctx, c.Timeout)
	defer cancel()
	result := make(chan error, 1)
	go func() { result <- cl.Ping(ctx) }()
	select {
	case err := <-result:
		return c.Explain(err)
	case <-ctx.Done():
		return c.Explain(ctx.Err())
	}
}

// Explain adds a remedy or an exit code to err. It returns nil if err is nil.
func (c *Client) Explain(err error) error {
	var dial *net.OpError
	switch {
	case err == nil:
		return nil
	case errors.Is(err, context.DeadlineExceeded), errors.Is(err, kgo.ErrRecordTimeout):
		return WithCode(ExitTimeout, "no response within %s: %w", c.Timeout, err)
	case errors.Is(err, admin.ErrNoController):
		return WithCode(ExitFinding, "%w", err)
	case errors.Is(err, admin.ErrInvalidArgument):
		return Usagef("%w", err)
	case errors.As(err, &dial) && dial.Op == "dial":
		return fmt.Errorf("cannot connect to a broker at %s: %w\nStart one with: highwater serve",
			strings.Join(c.Bootstrap, ","), err)
	}
	return err
}

// ExplainTopic is like Explain, for an operation on one topic.
func (c *Client) ExplainTopic(err error, topic string) error {
	return c.Explain(TopicError(err, topic))
}

// TopicError rewords an error about a missing or already existing topic. It returns other errors unchanged.
func TopicError(err error, topic string) error {
	switch {
	case errors.Is(err, kerr.UnknownTopicOrPartition):
		return fmt.Errorf("topic %q does not exist\nCreate it with: highwater topic create %s", topic, topic)
	case errors.Is(err, kerr.TopicAlreadyExists):
		return fmt.Errorf("topic %q already exists", topic)
	}
	return err
}
