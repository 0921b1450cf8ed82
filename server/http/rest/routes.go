package rest

import (
	"context"
	"embed"
	"errors"
	"net/http"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/server/admin/logs"
	"github.com/highwater-log/highwater/server/http/gateway"
	"github.com/highwater-log/highwater/server/retry"
)

//go:embed openapi.json
var document embed.FS

// Mount adds the API's routes to g.
func Mount(g *gateway.Gateway) {
	g.HandleStatic("GET /openapi.json", http.FileServerFS(document))
	g.Handle("POST /topics/{topic}/messages", new(sequencer).publish)
	g.HandleLong("GET /topics/{topic}/messages", maxWait+gateway.Timeout, poll)
	g.HandleLong("GET /topics/{topic}/stream", maxStream, stream)
	g.HandleJSON("GET /topics/{topic}/metadata", func(r *gateway.Request) (any, error) { return r.Topic() })
	g.HandleJSON("GET /consumers/{group}/offsets", fetchOffsets)
	g.HandleJSON("POST /consumers/{group}/offsets", commitOffsets)
	g.HandleJSON("POST /consumers/{group}/seek", seek)
	g.HandleJSON("POST /producers/init", func(r *gateway.Request) (any, error) { return initProducer(r, nil, 0) })
	g.HandleJSON("POST /transactions/init", initTransactions)
	g.HandleJSON("POST /transactions/offsets", commitTransactionOffsets)
	g.HandleJSON("POST /transactions/commit", func(r *gateway.Request) (any, error) { return endTransaction(r, true) })
	g.HandleJSON("POST /transactions/abort", func(r *gateway.Request) (any, error) { return endTransaction(r, false) })
}

// retryTimeout covers the election of a new leader.
const retryTimeout = 15 * time.Second

// transient reports whether err may pass by itself soon. A leader that does not know a topic has older metadata.
func transient(err error) bool {
	code, ok := errors.AsType[*kerr.Error](err)
	switch code {
	case kerr.NotEnoughReplicas, kerr.NotEnoughReplicasAfterAppend, kerr.RequestTimedOut, kerr.ThrottlingQuotaExceeded:
		return false
	}
	return err != nil && (!ok || code.Retriable || code == kerr.ConcurrentTransactions)
}

// untilSettled calls try until its result is not transient. Between the calls it refreshes t, unless that is nil.
func untilSettled(r *gateway.Request, t *logs.Topic, try func() error) error {
	err := try() // outside the timeout, because a request to an unresponsive leader can take all of it
	ctx, cancel := context.WithTimeout(r.Context(), retryTimeout)
	defer cancel()
	backoff := retry.Backoff{First: 10 * time.Millisecond, Max: 250 * time.Millisecond}
	if !transient(err) || retry.Sleep(ctx, backoff.First) != nil {
		return err
	}
	return retry.Do(ctx, backoff, func() (bool, error) {
		if t != nil {
			if err := refresh(r, t); err != nil {
				return false, err
			}
		}
		err := try()
		return transient(err), err
	})
}

func refresh(r *gateway.Request, t *logs.Topic) error {
	ctx, cancel := context.WithTimeout(r.Context(), time.Second)
	defer cancel()
	// This updates the client's broker addresses. If it fails, so does the next attempt.
	_, _ = r.Kafka().Request(ctx, &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{}})
	current, err := logs.Lookup(r.Context(), r.Kafka(), t.Name)
	if err != nil {
		return err
	}
	if current.ID != t.ID {
		return gateway.Errorf(http.StatusNotFound, kerr.UnknownTopicID.Message,
			"topic %q was deleted and created again", t.Name)
	}
	*t = *current
	return nil
}
