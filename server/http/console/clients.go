package console

import (
	"fmt"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/server/admin"
	"github.com/highwater-log/highwater/server/diagnostics"
	"github.com/highwater-log/highwater/server/http/gateway"
)

const (
	clientWindowMs  = 2000 // over which rates are measured
	measuredClients = 5000 // of all brokers together; each reports its busiest
)

// listClients lists the busiest clients, with one row for each broker that a client is connected to.
func listClients(r *gateway.Request) (any, error) {
	type row struct {
		diagnostics.Client
		Broker int32 `json:"broker"`
	}
	if err := requireOnCluster(r, event.ACLDescribe, "see its clients"); err != nil {
		return nil, err
	}
	brokers, err := admin.ListBrokers(r.Context(), r.Kafka().SeedBrokers()[0])
	if err != nil {
		return nil, err
	}
	q := &diagnostics.Query{Subject: diagnostics.SubjectClients, WindowMs: clientWindowMs}
	q.Filter.Limit = 1 + measuredClients/max(1, len(brokers))
	reports, err := admin.ListClients(r.Context(), r.Kafka().Opts(), brokers, pageTimeout/2, q)
	if err != nil {
		return nil, err
	}
	var result struct {
		listing[row]
		Omitted int     `json:"omitted"` // clients that the filter has not seen
		Missing []int32 `json:"missing"` // brokers that have not responded
	}
	var rows []row
	for _, b := range reports {
		for _, c := range b.Clients.Clients {
			rows = append(rows, row{c, b.Node})
		}
		result.Omitted += b.Omitted
		if b.Error != "" {
			result.Missing = append(result.Missing, b.Node)
		}
	}
	slices.SortStableFunc(rows, func(a, b row) int { return diagnostics.CompareClients(a.Client, b.Client) })
	result.listing = filterRows(r, rows, maxRows, func(c row) string {
		return fmt.Sprintln(c.ClientID, c.Principal, c.Software, c.Version, c.Host)
	})
	return result, nil
}
