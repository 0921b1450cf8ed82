package check

import (
	"time"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/net/admission"
	"github.com/highwater-log/highwater/net/kafka"
	"github.com/highwater-log/highwater/server/quota"
	"github.com/highwater-log/highwater/sim/cluster"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/workload"
)

// budgetChecker checks the memory and the quotas of the clients of one broker process (client-budgets).
type budgetChecker struct {
	*fault.Budgets
	largestRequest int64      // the cost of the largest so far
	floodStart     event.Time // of the first Produce request of an abuser
	floodBytes     int64      // in those requests
	fetchStart     event.Time // of the first response with records to a greedy abuser
	fetchedBytes   int64      // in those responses
}

const abuser = event.UserPrefix + workload.AbuserName

// Budgets returns the hooks that check a cluster with the given limits and number of nodes.
func Budgets(limits *fault.Budgets, nodes int) cluster.Hooks {
	processes := make([]budgetChecker, nodes)
	return cluster.Hooks{
		OnBoot: func(_ *cluster.Cluster, node int) { processes[node] = budgetChecker{Budgets: limits} },
		OnRead: func(cl *cluster.Cluster, node int) { report(cl, processes[node].checkMemory(cl, node)) },
		OnAdmit: func(cl *cluster.Cluster, node int, principal string, r admission.Request) {
			report(cl, processes[node].onAdmit(node, principal, r))
		},
		OnCharge: func(cl *cluster.Cluster, node int, principal string, reply event.Body) {
			if limits.Abuse == fault.AbuseGreedyFetch && principal == abuser {
				report(cl, processes[node].onFetched(node, cl.NodeTime(node), int64(quota.FetchedBytes(reply))))
			}
		},
	}
}

// checkMemory compares the bytes that the connections really hold with the limits (AD-1, AD-2).
func (c *budgetChecker) checkMemory(cl *cluster.Cluster, node int) violation {
	var receiving, largestUpload, processing int64
	for partial, requests := range cl.ClientMemory(node) {
		if partial > c.Free {
			receiving += partial
			largestUpload = max(largestUpload, partial)
		}
		processing += max(requests-c.Free, 0)
	}
	if receiving+processing > 0 {
		cl.Count(property.ClientBudgets)
	}
	if receiving-largestUpload > c.Receive {
		return violated(property.ClientBudgets, "broker %d holds %d bytes of partial requests besides the largest, "+
			"expected at most %d", node, receiving-largestUpload, c.Receive)
	}
	if limit := c.Requests + c.Requests/8 + c.largestRequest; processing > limit {
		return violated(property.ClientBudgets, "broker %d processes %d bytes of requests, expected at most %d",
			node, processing, limit)
	}
	return violation{}
}

// onAdmit checks that abusers produce no faster than their quota. Each connection may be one request in debt.
func (c *budgetChecker) onAdmit(node int, principal string, r admission.Request) violation {
	c.largestRequest = max(c.largestRequest, r.Cost)
	if r.Key != kafka.KeyProduce || principal != abuser {
		return violation{}
	}
	if c.floodBytes == 0 {
		c.floodStart = r.Since
	}
	c.floodBytes += r.Cost
	elapsed := time.Duration(r.Since - c.floodStart)
	if limit := abuserAllowance(elapsed) + int64(c.Abusers)*(r.Cost+16); c.floodBytes > limit {
		return violated(property.ClientBudgets, "broker %d admitted %d bytes within %v from a user whose quota is %d "+
			"bytes per second, expected at most %d", node, c.floodBytes, elapsed, workload.AbuserQuota, limit)
	}
	return violation{}
}

// onFetched checks that greedy abusers receive records no faster than their quota, apart from one response.
func (c *budgetChecker) onFetched(node int, now event.Time, bytes int64) violation {
	if bytes == 0 {
		return violation{}
	}
	if c.fetchedBytes == 0 {
		c.fetchStart = now
	}
	if elapsed := time.Duration(now - c.fetchStart); c.fetchedBytes > abuserAllowance(elapsed)+16 {
		return violated(property.ClientBudgets,
			"broker %d sends more records after %d bytes within %v to a user whose "+
				"quota is %d bytes per second", node, c.fetchedBytes, elapsed, workload.AbuserQuota)
	}
	c.fetchedBytes += bytes
	return violation{}
}

// abuserAllowance returns the bytes that the quota of the abusers allows within a time.
func abuserAllowance(elapsed time.Duration) int64 {
	return workload.AbuserQuota * (elapsed + cluster.QuotaBurst).Milliseconds() / 1000
}
