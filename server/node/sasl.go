package node

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/server/api"
	"github.com/highwater-log/highwater/server/config"
	"github.com/highwater-log/highwater/server/metrics"
	"github.com/highwater-log/highwater/server/sasl"
)

// rejectionLinger is how long a connection stays open to deliver the response to a failed reauthentication.
const rejectionLinger = time.Second

// loginContext returns a context that also ends when the broker closes c. Otherwise an evicted connection would keep
// waiting to have its password hashed, and would count against max.connections. Each new connection would then evict
// another login, and none would finish.
func (c *connection) loginContext(deadline time.Time) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithDeadline(c.server.ctx, deadline)
	go func() {
		select {
		case <-c.done:
			cancel()
		case <-ctx.Done():
		}
	}()
	return ctx, cancel
}

// login runs the first SASL exchange, one frame at a time, and returns the principal.
func (c *connection) login() (string, error) {
	ctx, cancel := c.loginContext(c.firstDeadline)
	defer cancel()
	c.session = c.listener.sasl.NewSession(sourceOf(canonicalIP(c.socket.RemoteAddr())))
	for c.session.User() == "" {
		response, err := c.loginStep(ctx)
		if response != nil {
			_, writeErr := c.socket.Write(response)
			err = cmp.Or(err, writeErr)
		}
		if err != nil {
			return "", err
		}
	}
	c.markSpoken()
	c.credential = credential{account: c.session.Account()}
	return event.UserPrefix + c.session.User(), nil
}

func (c *connection) loginStep(ctx context.Context) (response []byte, err error) {
	frame, err := readFrame(c.socket, c.listener.security.MaxReceive)
	if errors.Is(err, io.EOF) {
		if mechanism := c.session.InProgress(); mechanism != "" {
			c.server.warnings.warn("abandoned-login", "client disconnected during authentication",
				"client", c.socket.RemoteAddr().String(), "mechanism", mechanism)
		}
		err = cmp.Or(c.session.Refusal(), err)
	}
	if err != nil {
		return nil, err
	}
	c.noteClientNames(frame)
	if !c.session.Admits(frame) {
		image, err := c.awaitImage(ctx)
		if err != nil {
			return nil, err
		}
		return c.session.Step(ctx, image, frame)
	}
	// As on other listeners, ApiVersions does not wait, so that a client can tell a starting broker from a hung one.
	a := c.apis.Get().(*api.API)
	defer c.apis.Put(a)
	out := a.Decode(event.RequestID{Conn: c.id}, frame)
	if expected, ok := out.Body.(*event.CheckIdentity); ok {
		image, err := c.awaitImage(ctx)
		if err != nil {
			return nil, err
		}
		out.Response, _ = a.Encode(out.Pending, expected.Reply(image.ClusterID(), event.NodeID(c.server.config.NodeID)))
	}
	if out.Response == nil {
		return nil, fmt.Errorf("request rejected: %s", out.Reason)
	}
	return bytes.Join(out.Response, nil), nil
}

// awaitImage returns the metadata once the broker is ready. Earlier, a valid user could be rejected, and clients do not
// retry that.
func (c *connection) awaitImage(ctx context.Context) (*metadata.Image, error) {
	select {
	case <-c.server.Ready():
		return c.server.Image(), nil // the one that revocations follow
	case <-ctx.Done():
		return nil, errors.New("cannot authenticate clients: the broker is starting or stopping")
	}
}

// reauthenticate passes a request that the session does not admit to the session, and queues the response.
func (c *connection) reauthenticate(r request) error {
	ctx, cancel := c.loginContext(time.Now().Add(c.server.config.FirstRequest))
	defer cancel()
	response, err := c.session.Step(ctx, c.server.Image(), r.frame)
	if err != nil {
		if err = (&closeError{metrics.AuthenticationFailed, err.Error()}); response == nil {
			return err
		}
		c.rejection = err
		time.AfterFunc(rejectionLinger, func() { c.fail(err) })
	}
	c.localReplies = append(c.localReplies, reply{seq: r.seq, cost: r.cost, bufs: [][]byte{response}})
	return nil
}

// bootstrapCredentials returns the records that create the configured first user, if there is one.
func bootstrapCredentials(c *config.Config, iterations int32) (records []metadata.Record, err error) {
	if c.BootstrapPasswordFile == "" {
		return nil, nil
	}
	password, err := sasl.ReadSecretFile(c.BootstrapPasswordFile)
	if err != nil {
		return nil, err
	}
	changes, err := sasl.SetPassword(c.BootstrapUser, password, iterations)
	for i := range changes {
		records = append(records, metadata.NewCredential(&changes[i]))
	}
	return records, err
}
