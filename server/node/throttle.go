package node

import (
	"time"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/net/kafka"
	"github.com/highwater-log/highwater/server/api"
	"github.com/highwater-log/highwater/server/metrics"
	"github.com/highwater-log/highwater/server/quota"
)

// maxMuteAfterClose is the longest throttle time for which a connection outlives its client. It lets a producer with
// acks=0 write and close. Beyond it, clients time out and reconnect, and their old connections would accumulate.
const maxMuteAfterClose = 30 * time.Second

var errConnectionQuota = &closeError{metrics.ConnectionQuota, "the address is over its " + event.QuotaConnections}

// awaitConnectionQuota delays or refuses a new connection, before it costs a handshake.
func (c *connection) awaitConnectionQuota() error {
	image := c.worker.image.Load()
	if image == nil {
		return nil
	}
	now, _ := c.server.clock.read()
	delay, ok := c.server.quotas.Connect(now, image, c.host())
	if !ok {
		return errConnectionQuota
	}
	time.Sleep(delay)
	return nil
}

// startMetering subjects an identified client to quotas. Brokers are exempt. The caller must call stop when the
// connection ends.
func (c *connection) startMetering() (stop func()) {
	stop = func() {}
	if c.identity != nil && c.identity.Principal != event.BrokerPrincipal {
		c.quota = c.server.quotas.NewClient(c.identity.Principal)
		if policy := c.server.policy; policy != nil {
			c.quota.SeesTopic = func(im *metadata.Image, name string) bool {
				return policy.Operations(im, c.identity, event.ACLTopic, name).Has(event.ACLDescribe)
			}
		}
		c.usage, stop = c.server.counters.Principals.Attach(c.identity.Principal)
		c.beginActivity()
	}
	return stop
}

// quotaImage returns the current image, or nil if no quota can apply to c.
func (c *connection) quotaImage() *metadata.Image {
	if image := c.worker.image.Load(); c.quota != nil && image != nil && image.QuotaCount() > 0 {
		return image
	}
	return nil
}

// dispatchMetered is dispatch under quotas. A request with a quota ends its batch, because it may mute the connection.
func (c *connection) dispatchMetered(taken []request) error {
	c.countRequests(taken)
	for len(taken) > 0 {
		n := len(taken)
		if image := c.quotaImage(); image != nil {
			now, _ := c.server.clock.read()
			for i := 0; i < n; i++ {
				if c.quota.Arrive(now, image, taken[i].frame) {
					taken[i].limited, n = true, i+1
				}
			}
		}
		c.awaitUnmuted()
		if err := c.dispatch(taken[:n]); err != nil {
			return err
		}
		taken = taken[n:]
	}
	return nil
}

func (c *connection) countRequests(taken []request) {
	if c.usage == nil {
		return
	}
	produced := 0
	for i := range taken {
		c.noteClientNames(taken[i].frame)
		if frame := taken[i].frame; len(frame) >= 2 && kafka.KeyOf(frame) == kafka.KeyProduce {
			produced += len(frame)
		}
	}
	c.usage.Requests.Add(uint64(len(taken)))
	c.usage.ProducedBytes.Add(uint64(produced))
	c.activity.Requests.Add(uint64(len(taken)))
	c.activity.ProducedBytes.Add(uint64(produced))
}

// awaitUnmuted blocks the reader until the throttle time has passed or the connection closes. No read deadline runs
// meanwhile, and responses are still sent.
func (c *connection) awaitUnmuted() {
	for image := c.quotaImage(); image != nil; image = c.quotaImage() {
		now, _ := c.server.clock.read()
		wait := c.quota.Muted(now, image)
		if wait == 0 {
			return
		}
		if wait > maxMuteAfterClose && peerClosed(c.socket) {
			c.fail(errClientClosed)
			return
		}
		wait = min(wait, quota.Recheck)
		c.usage.ThrottledNanos.Add(uint64(wait))
		if !sleep(c.done, wait) {
			return
		}
	}
}

// admit charges a limited request whose decoding began at the given time. If the quota rejects the request, admit
// replaces out with the response.
func (c *connection) admit(a *api.API, r *request, out *api.Outcome, began event.Time) {
	now, _ := c.server.clock.read()
	header, _, _ := kafka.ReadHeader(r.frame)
	r.quota = c.quota.Admit(now, c.worker.image.Load(), header, out.Body, len(r.frame))
	r.quota.Spent(now, time.Duration(now-began))
	if r.quota.Rejection != nil {
		r.pending = out.Pending
		bufs, closing := c.encodeMetered(a, r, r.quota.Rejection)
		*out = api.Outcome{Response: bufs, Close: closing, Reason: "the response is too large"}
	}
}

// encodeMetered charges a response and encodes it with its throttle time.
func (c *connection) encodeMetered(a *api.API, r *request, reply event.Body) (bufs [][]byte, closing bool) {
	defer c.countFetched(reply) // after the quota, which may remove the records
	if r.quota == nil {
		return a.Encode(r.pending, reply)
	}
	began, _ := c.server.clock.read()
	r.pending.SetThrottle(r.quota.Complete(began, reply))
	bufs, closing = a.Encode(r.pending, reply)
	now, _ := c.server.clock.read()
	r.quota.Spent(now, time.Duration(now-began))
	return bufs, closing
}

func (c *connection) countFetched(reply event.Body) {
	if n := quota.FetchedBytes(reply); n > 0 && c.usage != nil {
		c.usage.FetchedBytes.Add(uint64(n))
		c.activity.FetchedBytes.Add(uint64(n))
	}
}
