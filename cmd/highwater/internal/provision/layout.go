package provision

import (
	"cmp"
	"fmt"
	"maps"
	"net"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/highwater-log/highwater/cmd/highwater/internal/cli"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/server/clusterfile"
	"github.com/highwater-log/highwater/server/config"
)

// node is one host of a cluster.
type node struct {
	ID        int32  `json:"id"`
	Host      string `json:"host"`
	Rack      string `json:"rack,omitempty"`
	Voter     bool   `json:"voter"`
	Dedicated bool   `json:"dedicated,omitempty"` // It is a controller without partitions.
	Dir       string `json:"dir"`                 // the directory to copy to the host

	disks   int               // from a cluster file, or else 0
	configs map[string]string // from a cluster file

	// These come from the directory of an existing node.
	settings []config.Setting
	names    []string // what its certificate must be valid for
}

// fullReplicas is the default replication factor of a cluster that has enough brokers.
const fullReplicas = 3

// defaultVoters is the size of a quorum that survives one failure.
const defaultVoters = 3

var (
	dnsName = regexp.MustCompile(`^[a-z0-9]([a-z0-9_.-]{0,251}[a-z0-9])?$`)
	// mistypedName matches an empty label, and what was meant as an IPv4 address.
	mistypedName = regexp.MustCompile(`\.\.|^[0-9.]+$`)
)

// isHost reports whether text is an IP address or a host name in lower case.
func isHost(text string) bool {
	return net.ParseIP(text) != nil || dnsName.MatchString(text) && !mistypedName.MatchString(text)
}

func isLoopback(host string) bool { return host == "localhost" || net.ParseIP(host).IsLoopback() }

// parseHosts returns a node without an ID for each HOST or HOST@RACK. An argument may list several.
func parseHosts(args []string) (nodes []node, err error) {
	for text := range strings.SplitSeq(strings.Join(args, ","), ",") {
		host, rack, hasRack := strings.Cut(text, "@")
		host = strings.ToLower(host)
		switch {
		case hasRack && strings.Trim(host, "0123456789") == "":
			return nil, cli.Usagef("%q has no host before the @: write HOST or HOST@RACK, without a node ID", text)
		case !isHost(host):
			return nil, cli.Usagef("%q is no host name or IP address: write HOST or HOST@RACK, without a port", text)
		case net.ParseIP(host).IsUnspecified():
			return nil, cli.Usagef("other hosts cannot dial %s: name the host", host)
		case hasRack && rack == "":
			return nil, cli.Usagef("%q has no rack after the @", text)
		case slices.ContainsFunc(nodes, func(n node) bool { return n.Host == host }):
			return nil, cli.Usagef("the host %s is named twice: each host runs one broker, and is written HOST or "+
				"HOST@RACK", host)
		}
		nodes = append(nodes, node{Host: host, Rack: rack})
	}
	return nodes, nil
}

// layOutHosts numbers the nodes from 1, and chooses three voters in as many racks as possible. Two hosts get one voter,
// because two would both have to run.
func layOutHosts(nodes []node) {
	for i := range nodes {
		nodes[i].ID = int32(i + 1)
	}
	wanted := defaultVoters
	if len(nodes) < defaultVoters {
		wanted = 1
	}
	votes := map[string]int{}
	for range wanted {
		best := -1
		for i, n := range nodes {
			if !n.Voter && (best < 0 || votes[n.Rack] < votes[nodes[best].Rack]) {
				best = i
			}
		}
		nodes[best].Voter = true
		votes[nodes[best].Rack]++
	}
}

// layOutFile returns the nodes of f. args has their hosts in that order, or one name in which {id} stands for each ID.
func layOutFile(f *clusterfile.File, args []string) ([]node, error) {
	if len(args) == 1 && strings.Contains(args[0], "{id}") {
		pattern := args[0]
		args = nil
		for _, n := range f.Nodes {
			args = append(args, strings.ReplaceAll(pattern, "{id}", strconv.Itoa(int(n.ID))))
		}
	}
	nodes, err := parseHosts(args)
	if err != nil {
		return nil, err
	}
	if len(nodes) != len(f.Nodes) {
		return nil, cli.Usagef("the cluster file has %d nodes, but %d hosts are named: name one for each broker and "+
			"then for each controller, or a pattern such as b{id}.example.com", len(f.Nodes), len(nodes))
	}
	for i, from := range f.Nodes {
		if nodes[i].Rack != "" {
			return nil, cli.Usagef("the cluster file sets the racks: remove @%s", nodes[i].Rack)
		}
		configs := map[string]string{}
		// Dedicated controllers would lower the default while the brokers of a new cluster are still registering.
		if len(f.Brokers()) < len(f.Nodes) && f.DefaultReplicas() == fullReplicas {
			configs[metadata.DefaultReplicas] = strconv.Itoa(fullReplicas)
		}
		for _, layer := range []map[string]string{f.Configs, from.Configs, f.Dynamic, from.Dynamic} {
			maps.Copy(configs, layer)
		}
		nodes[i] = node{
			ID: from.ID, Host: nodes[i].Host, Rack: from.Rack, Voter: from.Voter, Dedicated: from.Dedicated,
			disks: from.Disks, configs: configs,
		}
	}
	return nodes, nil
}

// findRisks describes the single failures that the cluster would not survive.
func findRisks(nodes []node) (risks []string) {
	voters, brokers, unracked, local := 0, 0, 0, 0
	votersIn, brokersIn := map[string]int{}, map[string]int{}
	for _, n := range nodes {
		if n.Voter {
			voters++
			votersIn[n.Rack]++
		}
		if !n.Dedicated {
			brokers++
			brokersIn[n.Rack]++
		}
		if n.Rack == "" {
			unracked++
		}
		if isLoopback(n.Host) {
			local++
		}
	}
	if local > 0 && local < len(nodes) {
		risks = append(risks, fmt.Sprintf("%d of %d hosts are named by a loopback address, which the others cannot "+
			"dial: use their network names", local, len(nodes)))
	}
	if voters < defaultVoters {
		risks = append(risks, fmt.Sprintf("the quorum has %d voter(s), so no leader can change while one is down: use "+
			"at least three hosts", voters))
	}
	if brokers < 3 {
		risks = append(risks, fmt.Sprintf("with %d broker(s), the failure of one stops writes or leaves them on a "+
			"single disk: use at least three", brokers))
	}
	if unracked > 0 && unracked < len(nodes) {
		return append(risks, fmt.Sprintf("%d of %d hosts have no rack, so replicas cannot be spread: write each as "+
			"HOST@RACK", unracked, len(nodes)))
	}
	if unracked > 0 || len(risks) > 0 {
		return risks
	}
	fullest := slices.MaxFunc(cli.SortedKeys(votersIn), func(a, b string) int {
		return cmp.Compare(votersIn[a], votersIn[b])
	})
	switch {
	case voters-votersIn[fullest] <= voters/2:
		risks = append(risks, fmt.Sprintf("rack %s has %d of %d voters, so its failure stops the cluster: use three "+
			"racks", fullest, votersIn[fullest], voters))
	case len(brokersIn) < 3:
		risks = append(risks, fmt.Sprintf("the brokers are in %d rack(s), so the failure of one can stop writes: use "+
			"three racks", len(brokersIn)))
	}
	return risks
}
