package main

import (
	"github.com/highwater-log/highwater/server/config"
	"github.com/highwater-log/highwater/server/http/gateway"
	"github.com/highwater-log/highwater/server/node"
)

// newGateway returns the HTTP routes that read or change data. Their background work ends with s.Done.
func newGateway(c *config.Config, s *node.Server) *gateway.Gateway {
	g := gateway.New(s, node.InternalSeed, c.HTTPHosts())
	return g
}
