package console

import (
	"context"
	"errors"
	"net/http"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/server/admin/mirrors"
	"github.com/highwater-log/highwater/server/http/gateway"
)

func listMirrors(r *gateway.Request) (any, error) {
	if err := requireOnCluster(r, event.ACLDescribeConfigs, "see its mirrors"); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(r.Context(), pageTimeout)
	defer cancel()
	list, err := mirrors.List(ctx, r.Kafka())
	for _, s := range list {
		s.Partitions = nil
	}
	return map[string]any{"mirrors": list}, err
}

func describeMirror(r *gateway.Request) (any, error) {
	ctx, cancel := context.WithTimeout(r.Context(), pageTimeout)
	defer cancel()
	s, err := mirrors.Describe(ctx, r.Kafka(), r.PathValue("mirror"))
	if errors.Is(err, mirrors.ErrNotFound) {
		return nil, gateway.Errorf(http.StatusNotFound, "RESOURCE_NOT_FOUND", "%v", err)
	}
	return s, err
}
