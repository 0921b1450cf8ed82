package kafka

import "encoding/binary"

// minFetchEstimate is the lowest estimate for a Fetch response, whose first batch is returned whole regardless of max
// bytes.
const minFetchEstimate = 1 << 20

// listingEstimate is the estimate for a response that grows with the cluster's state instead of with the request.
// It is about the size of a Metadata response with 100,000 partitions.
const listingEstimate = 4 << 20

// EstimateResponseSize returns the approximate maximum response size for a request frame, in bytes. It is 0 for APIs
// whose responses are proportional to their requests.
func EstimateResponseSize(frame []byte) int {
	switch KeyOf(frame) {
	case KeyFetch:
		return estimateFetch(frame)
	case KeyShareFetch:
		return estimateShareFetch(frame)
	case KeyMetadata, KeyDescribeConfigs, KeyDescribeTopicPartitions, KeyListReassignments, KeyElectLeaders,
		KeyListConfigResources, KeyOffsetFetch, KeyDescribeGroups, KeyConsumerGroupDescribe, KeyShareGroupDescribe,
		KeyDescribeShareGroupOffsets, KeyListGroups, KeyListTransactions, KeyDescribeTransactions, KeyDescribeProducers,
		KeyDescribeACLs, KeyDescribeQuotas, KeyDescribeCredentials, KeyDescribeLogDirs, KeyStreamsGroupDescribe,
		KeyDescribeCluster: // This one also carries operations.
		return listingEstimate
	}
	return 0
}

// estimateFetch derives the estimate from the request's max bytes.
func estimateFetch(frame []byte) int {
	h, body, err := ReadHeader(frame)
	if err != nil {
		return 0 // the request will be rejected
	}
	at := 3 * 4 // replica ID, max wait, min bytes
	if h.Version >= 15 {
		at -= 4 // the replica id is a tagged field
	}
	if len(body) < at+4 {
		return 0
	}
	return max(int(int32(binary.BigEndian.Uint32(body[at:]))), minFetchEstimate)
}
