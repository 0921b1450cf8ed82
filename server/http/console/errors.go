package console

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/server/admin"
	"github.com/highwater-log/highwater/server/http/gateway"
)

// requireOnCluster fails unless the caller has a permission on the cluster. purpose follows "to" in the error. Brokers
// check a handler's Kafka requests again, but a page that polls would fill the audit log with their denials.
func requireOnCluster(r *gateway.Request, op event.ACLOperation, purpose string) error {
	if r.Allowed(event.ACLCluster, event.ACLClusterName, op) {
		return nil
	}
	return gateway.Errorf(http.StatusForbidden, kerr.ClusterAuthorizationFailed.Message,
		"%s needs the %s permission on the cluster to %s", r.Caller.Principal, op, purpose)
}

// asRefusal gives status 409 to the errors with which server/admin refuses a change. They have no Kafka error code, so
// the gateway would report them as a broker that is unavailable. It returns other errors and nil unchanged.
func asRefusal(err error) error {
	_, hasCode := errors.AsType[*kerr.Error](err)
	_, hasStatus := errors.AsType[*gateway.Error](err)
	_, isNetwork := errors.AsType[net.Error](err) // includes context.DeadlineExceeded
	if err == nil || hasCode || hasStatus || isNetwork || errors.Is(err, io.EOF) || errors.Is(err, context.Canceled) {
		return err
	}
	return gateway.Errorf(http.StatusConflict, "REFUSED", "%s", admin.ErrorText(err))
}
