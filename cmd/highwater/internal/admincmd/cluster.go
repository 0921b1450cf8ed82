package admincmd

import (
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/highwater-log/highwater/cmd/highwater/internal/cli"
	"github.com/highwater-log/highwater/cmd/highwater/internal/provision"
	"github.com/highwater-log/highwater/server/admin"
)

func newCluster() *cobra.Command {
	return cli.Group("cluster", "Set up or inspect a cluster, change its membership and reassign partitions",
		newClusterStatus(), newClusterDescribe(), newClusterQuorum(), newClusterAddVoter(), newClusterRemoveVoter(),
		newClusterFeatures(), newClusterFinalize(), newClusterLogDirs(), newClusterClients(), newClusterConfig(),
		newClusterUnregister(), newClusterReassign(), newClusterElect(), newClusterDrain(), newClusterRebalance(),
		newClusterReconcile(), newClusterExport(),
		newClusterMaintenance(), provision.NewCommand())
}

func parseSelector(arg string) (admin.Selector, error) {
	topic, number, one := strings.Cut(arg, ":")
	if !one {
		number = "-1"
	}
	n, err := strconv.ParseInt(number, 10, 32)
	if topic == "" || err != nil || one && n < 0 {
		return admin.Selector{}, cli.Usagef("%q is neither TOPIC nor TOPIC:PARTITION", arg)
	}
	return admin.Selector{Topic: topic, Partition: int32(n)}, nil
}

func parseSelectors(args []string) (list []admin.Selector, err error) {
	for _, arg := range args {
		w, err := parseSelector(arg)
		if err != nil {
			return nil, err
		}
		list = append(list, w)
	}
	return list, nil
}

func parseNodeID(arg string) (int32, error) {
	id, err := strconv.ParseInt(arg, 10, 32)
	if err != nil || id < 0 {
		return 0, cli.Usagef("%q is not a valid node ID", arg)
	}
	return int32(id), nil
}
