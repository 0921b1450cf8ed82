package cli

import (
	"context"

	"github.com/twmb/franz-go/pkg/kgo"
)

// DirectOptions returns the options of a client with the security settings of the flags. Unlike Open, it contacts no
// broker, and the client does not avoid brokers that hang. It is for commands that observe failures.
func (c *Client) DirectOptions(ctx context.Context) ([]kgo.Opt, error) {
	d, err := c.newDialer(ctx)
	if err != nil {
		return nil, err
	}
	return []kgo.Opt{
		kgo.ClientID(clientID), kgo.SeedBrokers(c.Bootstrap...), kgo.Dialer(d.connect), kgo.SASL(d.SASL()...),
	}, nil
}
