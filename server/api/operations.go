package api

import (
	"math"

	"github.com/highwater-log/highwater/core/event"
)

// The operations that exist for each type of resource.
const (
	commonOperations  = 1<<event.ACLDescribe | 1<<event.ACLDescribeConfigs | 1<<event.ACLAlterConfigs
	groupOperations   = commonOperations | 1<<event.ACLRead | 1<<event.ACLDelete
	topicOperations   = groupOperations | 1<<event.ACLWrite | 1<<event.ACLCreate | 1<<event.ACLAlter
	clusterOperations = commonOperations | 1<<event.ACLCreate | 1<<event.ACLAlter | 1<<event.ACLClusterAction |
		1<<event.ACLIdempotentWrite
)

// authorizedOperations returns the value of an authorized operations field (KIP-430).
func authorizedOperations(include bool, all, denied event.ACLOperations) int32 {
	if !include {
		return math.MinInt32
	}
	return int32(all &^ denied)
}

func authorizedOnTopic(include bool, t *event.MetadataTopicReply) int32 {
	include = include && t.Code != event.CodeTopicAuthorizationFailed && t.Code != event.CodeUnknownTopicID
	return authorizedOperations(include, topicOperations, t.Denied)
}
