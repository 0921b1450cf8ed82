package server

import (
	"github.com/highwater-log/highwater/server/buildinfo"
	"github.com/highwater-log/highwater/server/config"
	"github.com/highwater-log/highwater/server/files"
	"github.com/highwater-log/highwater/server/http"
	"github.com/highwater-log/highwater/server/http/console"
	"github.com/highwater-log/highwater/server/http/gateway"
	"github.com/highwater-log/highwater/server/http/rest"
	"github.com/highwater-log/highwater/server/node"
	"github.com/highwater-log/highwater/server/schema/registry"
)

// newGateway returns the HTTP routes that read or change data. Their background work ends with s.Done.
func newGateway(c *config.Config, s *node.Server, schemas *registry.Registry) *gateway.Gateway {
	accepted, dialed := files.HTTPSockets()
	g := gateway.New(s, gateway.Options{
		Seed: node.InternalSeed, Hosts: c.HTTPHosts(), Sockets: int64(dialed), Bytes: c.Memory.Of(config.MemoryHTTP),
		Requests: int64(accepted / 2), // so that health checks still connect
		Share:    s.PrincipalShare, Shortage: s.ReportShortage, Protect: http.Protect,
		ClockBehindMs: s.ClockBehindMs,
	})
	rest.Mount(g)
	schemas.Mount(g)
	console.Mount(g, console.Options{
		Broker: s, Seed: node.InternalSeed, Node: c.NodeID, Version: buildinfo.Read().Version,
		LagInterval: c.GroupLagInterval, Decode: schemas.Decode,
	})
	return g
}
