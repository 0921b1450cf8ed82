package console

import (
	"context"
	"embed"
	"io/fs"
	"net"
	"net/http"
	"strings"
	"time"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/server/admin"
	"github.com/highwater-log/highwater/server/diagnostics"
	"github.com/highwater-log/highwater/server/diagnostics/finding"
	"github.com/highwater-log/highwater/server/http/gateway"
)

//go:embed static
var static embed.FS

// Broker is the local broker, as server/node implements it.
type Broker interface {
	Done() <-chan struct{}
	Image() *metadata.Image
	AdvertisedAddresses(node int32) []string
	DialInternal(ctx context.Context, network, address string) (net.Conn, error)
}

// Options configures the console.
type Options struct {
	Broker      Broker
	Seed        string // the bootstrap address for Broker.DialInternal
	Node        int32
	Version     string
	LagInterval time.Duration
	// Decode, if not nil, converts a key or value that has a registered schema to JSON. subject is TOPIC-key or
	// TOPIC-value, and header is the value of the record header that names the schema, or nil.
	Decode func(
		ctx context.Context, r *gateway.Request, subject string, data, header []byte,
	) (json []byte, schemaID int32, ok bool)
}

type console struct {
	Options
	traffic trafficHistory
	lag     lagHistory
}

// pageTimeout limits operations that would otherwise wait for a failed broker.
const pageTimeout = 8 * time.Second

// Mount adds the console's routes to g, and records the history of lag until the broker stops.
func Mount(g *gateway.Gateway, o Options) {
	c := &console{Options: o}
	go c.recordLag()
	files, _ := fs.Sub(static, "static") // the name is valid
	g.HandleStatic("GET /{$}", http.HandlerFunc(serveRoot))
	g.HandleStatic("GET /console/", http.StripPrefix("/console", http.FileServerFS(files)))
	g.HandleJSON("GET /console/api/session", c.session)
	g.HandleJSON("GET /console/api/permissions", c.listPermissions)
	g.HandleJSON("GET /console/api/cluster", c.cluster)
	g.HandleJSON("GET /console/api/brokers/configs", describeBrokerConfigs)
	g.HandleJSON("GET /console/api/traffic", c.traffic.get)
	g.HandleJSON("GET /console/api/topics", listTopics)
	g.HandleJSON("POST /console/api/topics", createTopic)
	g.HandleJSON("GET /console/api/topics/{topic}", describeTopic)
	g.HandleJSON("DELETE /console/api/topics/{topic}", deleteTopic)
	g.HandleJSON("GET /console/api/topics/{topic}/configs", describeConfigs)
	g.HandleJSON("POST /console/api/topics/{topic}/configs", alterConfig)
	g.HandleJSON("GET /console/api/topics/{topic}/consumers", listConsumers)
	g.HandleJSON("GET /console/api/topics/{topic}/hot", findHot)
	g.HandleJSON("POST /console/api/topics/{topic}/browse", c.browse)
	g.HandleJSON("GET /console/api/topics/{topic}/message", c.readMessage)
	g.HandleJSON("POST /console/api/topics/{topic}/partitions", addPartitions)
	g.HandleJSON("GET /console/api/groups", listGroups)
	g.HandleJSON("GET /console/api/groups/{group}", c.describeGroup)
	g.HandleJSON("DELETE /console/api/groups/{group}", deleteGroup)
	g.HandleJSON("GET /console/api/mirrors", listMirrors)
	g.HandleJSON("GET /console/api/mirrors/{mirror}", describeMirror)
	g.HandleJSON("GET /console/api/disks", listDisks)
	g.HandleJSON("GET /console/api/clients", listClients)
	g.HandleJSON("POST /console/api/maintenance", setMaintenance)
	g.HandleJSON("GET /console/api/reassignments", listReassignments)
	g.HandleJSON("POST /console/api/reassignments/plan", planReassignment)
	g.HandleJSON("POST /console/api/reassignments", reassign)
	g.HandleJSON("GET /console/api/transactions", listTransactions)
	g.HandleJSON("POST /console/api/transactions/abort", abortTransaction)
	g.HandleJSON("GET /console/api/topics/{topic}/transactions", listOpenTransactions)
	g.HandleJSON("POST /console/api/topics/{topic}/transactions/abort", abortHangingTransaction)
	g.HandleJSON("GET /console/api/dead-letters", listDeadLetterTopics)
	g.HandleJSON("GET /console/api/dead-letters/{topic}", listDeadLetters)
	g.HandleJSON("POST /console/api/dead-letters/{topic}/redrive", redrive)
	g.HandleJSON("GET /console/api/tiering", listTieredTopics)
	g.HandleJSON("GET /console/api/tiering/{topic}", describeTieredTopic)
	g.HandleJSON("GET /console/api/backups", c.describeBackups)
	g.HandleJSON("GET /console/api/trash", listDeleted)
	g.HandleJSON("POST /console/api/trash/{topic}/undelete", undelete)
	g.HandleJSON("POST /console/api/trash/{topic}/purge", purge)
	g.HandleJSON("GET /console/api/users", listUsers)
	g.HandleJSON("POST /console/api/users", setPassword)
	g.HandleJSON("DELETE /console/api/users", deleteUser)
	g.HandleJSON("GET /console/api/acls", listACLs)
	g.HandleJSON("POST /console/api/acls", createACLs)
	g.HandleJSON("DELETE /console/api/acls", deleteACL)
	g.HandleJSON("GET /console/api/quotas", listQuotas)
	g.HandleJSON("POST /console/api/quotas", alterQuota)
}

// serveRoot sends browsers to the console. Other clients get 200, with which tools check for a schema registry.
func serveRoot(w http.ResponseWriter, r *http.Request) {
	if strings.Contains(r.Header.Get("Accept"), "text/html") {
		http.Redirect(w, r, "/console/", http.StatusFound)
		return
	}
	_ = gateway.WriteJSON(w, http.StatusOK, struct{}{}) // cannot fail
}

func (c *console) session(r *gateway.Request) (any, error) {
	c.lag.keepSampling()
	return map[string]any{
		"principal": r.Caller.Principal, "node": c.Node, "version": c.Version,
		"on_cluster": allowedOperations(r, event.ACLCluster, event.ACLClusterName),
	}, nil
}

// remedies returns the next step for each of the findings whose reason lacks it. Commands are in backquotes.
func remedies(findings []admin.Finding) map[string]string {
	byID := map[string]string{}
	for _, f := range findings {
		if kind := finding.Lookup(f.ID); kind != nil && !strings.HasSuffix(f.Reason, kind.Remedy) {
			byID[f.ID] = kind.Remedy
		}
	}
	return byID
}

func (c *console) cluster(r *gateway.Request) (any, error) {
	if err := requireOnCluster(r, event.ACLDescribe, "see its brokers and health"); err != nil {
		return nil, err
	}
	cluster, err := admin.CheckHealth(r.Context(), r.Kafka())
	if err != nil {
		return nil, err
	}
	for i, b := range cluster.Brokers {
		cluster.Brokers[i].Address = strings.Join(c.Broker.AdvertisedAddresses(b.Node), ", ")
		for j, f := range cluster.Findings {
			cluster.Findings[j].Reason = strings.ReplaceAll(f.Reason, " ("+b.Address+")", "")
		}
	}
	return struct {
		*admin.Cluster
		Remedies map[string]string `json:"remedies"`
		SilentMs int64             `json:"canary_silent_ms"`
	}{cluster, remedies(cluster.Findings), diagnostics.CanarySilentAfter.Milliseconds()}, nil
}

func listDisks(r *gateway.Request) (any, error) {
	if err := requireOnCluster(r, event.ACLDescribe, "see its disks"); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(r.Context(), pageTimeout)
	defer cancel()
	return admin.DescribeLogDirs(ctx, r.Kafka())
}
