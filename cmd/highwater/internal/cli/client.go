package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/core/quote"
	"github.com/highwater-log/highwater/server/admin"
	"github.com/highwater-log/highwater/server/config"
	"github.com/highwater-log/highwater/server/retry"
)

// Client holds the connection flags of commands that contact a broker.
type Client struct {
	Bootstrap []string
	Timeout   time.Duration
	Config    Target // the file with TLS and SASL settings

	dialer *Dialer // from the first successful Reach
}

// AddClientFlags registers --bootstrap-server, --timeout and --command-config.
func (c *Client) AddClientFlags(cmd *cobra.Command) {
	cmd.Flags().StringSliceVarP(&c.Bootstrap, bootstrapServerFlag, "b", []string{"127.0.0.1:9092"},
		"bootstrap brokers, as `HOST:PORT`,...")
	cmd.Flags().DurationVar(&c.Timeout, "timeout", 30*time.Second, "how long to wait for a broker's response")
	AddConfigFlag(cmd, &c.Config)
}

const clientID = "highwater"

// Reach waits up to the timeout for any bootstrap broker to respond. It returns the bootstrap addresses with that
// broker first and without those that fail or hang, and a Dialer that works until ctx is done.
func (c *Client) Reach(ctx context.Context) (seeds []string, d *Dialer, err error) {
	d, err = c.newDialer(ctx)
	if err != nil {
		return nil, nil, err
	}
	first, err := d.firstResponder(c.Bootstrap)
	if err != nil {
		return nil, nil, c.Explain(d.security.explain(err))
	}
	d.denials = denialsOf(ctx)
	d.denials.setBroker(d, c.Bootstrap[first])
	c.dialer = cmp.Or(c.dialer, d)
	return d.responding(slices.Concat(c.Bootstrap[first:], c.Bootstrap[:first])), d, nil
}

// newDialer checks the flags and loads the security settings.
func (c *Client) newDialer(ctx context.Context) (*Dialer, error) {
	if c.Timeout <= 0 {
		return nil, Usagef("--timeout must be positive, not %s", c.Timeout)
	}
	if len(c.Bootstrap) == 0 {
		return nil, Usagef("--bootstrap-server needs at least one address")
	}
	for _, b := range c.Bootstrap {
		if _, err := config.ParseAddress(b); err != nil {
			return nil, Usagef("--bootstrap-server: %w", err)
		}
	}
	d := &Dialer{ctx: ctx, timeout: c.Timeout, probes: make(map[string]*probe)}
	var err error
	d.security, err = loadSecurity(c.Config)
	if err != nil {
		return nil, err
	}
	return d, nil
}

// Open connects to the cluster. The client's requests fail once ctx is done, and the caller must close it.
func (c *Client) Open(ctx context.Context, opts ...kgo.Opt) (*kgo.Client, error) {
	seeds, d, err := c.Reach(ctx)
	if err != nil {
		return nil, err
	}
	// A short timeout must not be spent in one pause.
	backoff := retry.Backoff{First: 40 * time.Millisecond, Max: min(2560*time.Millisecond, c.Timeout/10)}
	base := []kgo.Opt{
		kgo.SeedBrokers(seeds...), kgo.Dialer(d.DialWatched), kgo.SASL(d.SASL()...),
		kgo.RetryTimeout(c.Timeout), kgo.RetryBackoffFn(backoff.Pause),
	}
	return admin.NewClient(ctx, clientID, append(base, opts...)...)
}

// Do connects to the cluster, calls fn under the timeout, and passes its error through Explain.
func (c *Client) Do(ctx context.Context, fn func(ctx context.Context, cl *kgo.Client) error) error {
	ctx, cancel := context.WithTimeout(ctx, c.Timeout)
	defer cancel()
	cl, err := c.Open(ctx)
	if err != nil {
		return err
	}
	defer cl.Close()
	return c.Explain(ContextError(ctx, fn(ctx, cl)))
}

// ContextError returns the error of ctx in place of the "client closed" or I/O error that its end caused.
func ContextError(ctx context.Context, err error) error {
	if _, coded := errors.AsType[*CodedError](err); err == nil || coded || ctx.Err() == nil {
		return err
	}
	return ctx.Err()
}

// Explain adds a remedy or an exit code to err. It returns nil if err is nil.
func (c *Client) Explain(err error) error {
	err = c.explain(err)
	coded, _ := errors.AsType[*CodedError](err)
	_, network := errors.AsType[*net.OpError](err)
	if c.dialer == nil || errors.Is(err, errAdvertised) || !network && (coded == nil || coded.Code != ExitTimeout) {
		return err
	}
	if silent := c.dialer.unreachable(c.Bootstrap); len(silent) > 0 {
		return fmt.Errorf("%w\nThe cluster advertises %s, which cannot be reached from here: %w",
			err, strings.Join(silent, ", "), errAdvertised)
	}
	return err
}

var errAdvertised = errors.New("if that broker is running, correct its advertised.listeners (--advertise)")

func (c *Client) explain(err error) error {
	var dial *net.OpError
	_, explained := errors.AsType[*CodedError](err)
	switch {
	case err == nil, explained:
		return err
	case errors.Is(err, context.DeadlineExceeded), errors.Is(err, os.ErrDeadlineExceeded):
		return WithCode(ExitTimeout, "no response within %s: %w", c.Timeout, err)
	case errors.Is(err, admin.ErrNoController):
		return WithCode(ExitFinding, "%w", err)
	case errors.Is(err, kerr.RequestTimedOut):
		return WithCode(ExitTimeout, "%w", err)
	case errors.Is(err, admin.ErrInvalidArgument):
		return Usagef("%w", err)
	case errors.As(err, &dial) && dial.Op == "dial" && c.dialer == nil:
		return WithCode(ExitError, "cannot connect to a broker at %s: %w\n"+
			"Name a running broker with --bootstrap-server%s, or start one with: highwater serve",
			strings.Join(c.Bootstrap, ","), err, c.describeOtherSource())
	}
	return err
}

// describeOtherSource names the file from which the bootstrap addresses may have come, as a clause of a remedy.
func (c *Client) describeOtherSource() string {
	if c.Config.File == "" {
		return ""
	}
	return " or as " + KeyBootstrap + " in " + c.Config.File
}

// ExplainTopic is like Explain, for an operation on one topic.
func (c *Client) ExplainTopic(err error, topic string) error {
	return c.Explain(TopicError(err, topic))
}

// TopicError rewords an error about a missing or already existing topic. It returns other errors unchanged.
func TopicError(err error, topic string) error {
	switch {
	case errors.Is(err, kerr.UnknownTopicOrPartition):
		return fmt.Errorf("topic %q does not exist\nCreate it with: highwater topic create %s", topic,
			quote.Shell(topic))
	case errors.Is(err, kerr.TopicAlreadyExists):
		return fmt.Errorf("topic %q already exists", topic)
	}
	return err
}
