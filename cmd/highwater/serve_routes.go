package main

import (
	"github.com/highwater-log/highwater/server/config"
	"github.com/highwater-log/highwater/server/http/gateway"
	"github.com/highwater-log/highwater/server/node"
	"github.com/highwater-log/highwater/server/schema/registry"
)

// newGateway returns the HTTP routes that read or change data. Their background work ends with s.Done.
func newGateway(c *config.Config, s *node.Server, schemas *registry.Registry) *gateway.Gateway {
	g := gateway.New(s, node.InternalSeed, c.HTTPHosts())
	schemas.Mount(g)
	return g
}
