package admin

import (
	"regexp"
	"strings"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/highwater-log/highwater/core/event"
)

// TextNeedsTLS is part of the ErrorText of a plaintext connection to a TLS listener.
const TextNeedsTLS = "the listener requires TLS"

// ErrorText returns the text of err for a person. It replaces the wording of the client library, which describes the
// library's internals or guesses at causes, and keeps the names of Kafka's error codes and the brokers' messages. It
// works on text, because errors often become strings before they are shown.
func ErrorText(err error) string {
	text := codeTexts().Replace(err.Error())
	for _, r := range rewordings() {
		text = r.pattern.ReplaceAllString(text, r.text)
	}
	return text
}

// codeMeanings explains the error codes whose names are not enough.
var codeMeanings = map[*kerr.Error]string{
	kerr.TopicAuthorizationFailed:           "access to the topic is denied",
	kerr.GroupAuthorizationFailed:           "access to the group is denied",
	kerr.ClusterAuthorizationFailed:         "access to the cluster is denied",
	kerr.TransactionalIDAuthorizationFailed: "access to the transactional ID is denied",
	kerr.SaslAuthenticationFailed:           "authentication failed",
	kerr.UnsupportedSaslMechanism:           "the listener does not offer the SASL mechanism",
	kerr.IllegalSaslState:                   "the listener does not expect SASL",
	kerr.SecurityDisabled:                   "the cluster does not enforce ACLs",
	kerr.UnknownTopicOrPartition:            "the topic or partition does not exist",
	kerr.UnknownTopicID:                     "the topic does not exist",
	kerr.GroupIDNotFound:                    "the group does not exist",
	kerr.TransactionalIDNotFound:            "the transactional ID does not exist",
	kerr.NonEmptyGroup:                      "the group has members",
	kerr.GroupSubscribedToTopic:             "the group is consuming the topic",
	kerr.LeaderNotAvailable:                 "the partition has no leader",
	kerr.NotLeaderForPartition:              "the broker does not lead the partition",
	kerr.NotEnoughReplicas:                  "the partition is below min.insync.replicas",
	kerr.NotEnoughReplicasAfterAppend:       "the partition fell below min.insync.replicas after the write",
	kerr.OffsetOutOfRange:                   "the offset is outside the log",
	kerr.MessageTooLarge:                    "the batch is larger than max.message.bytes",
	kerr.RecordListTooLarge:                 "the batch is larger than segment.bytes",
	kerr.InvalidRecord:                      "the broker rejected a record",
	kerr.InvalidTopicException:              "the topic is reserved, or its name is invalid",
	kerr.KafkaStorageError:                  "the replica's disk is full or has failed",
	kerr.PolicyViolation:                    "a limit or a setting of the cluster forbids this",
	kerr.RequestTimedOut:                    "the broker could not finish the request in time",
	kerr.CoordinatorNotAvailable:            "the coordinator is not available",
	kerr.CoordinatorLoadInProgress:          "the coordinator is still loading",
	kerr.UnsupportedVersion:                 "the broker or its feature level does not support this",
}

// codeTexts replaces the library's description of each error code.
var codeTexts = sync.OnceValue(func() *strings.Replacer {
	const aboveAllCodes = 256
	var pairs []string
	for n := int16(-1); n < aboveAllCodes; n++ {
		code := kerr.TypedErrorForCode(n)
		if code == nil || code.Code != n {
			continue
		}
		name := code.Message
		if code == kerr.NotLeaderForPartition { // Kafka has renamed it
			name = event.CodeNotLeaderOrFollower.String()
		}
		meaning, ok := codeMeanings[code]
		if !ok {
			meaning = strings.ToLower(strings.ReplaceAll(name, "_", " "))
		}
		pairs = append(pairs, code.Error(), meaning+" ("+name+")")
	}
	return strings.NewReplacer(pairs...)
})

type rewording struct {
	pattern *regexp.Regexp
	text    string
}

// rewordings lists the other texts of franz-go 1.22 and of package context, in the order in which they are replaced.
var rewordings = sync.OnceValue(func() (list []rewording) {
	for _, r := range [][2]string{
		{`request \w+ has \d+ separate shard errors, first: `, ""},
		{`unable to (dial|join group session|initialize a producer ID due to request failures): `, ""},
		{`broker closed the connection immediately [^?\n]*\?`, "the broker closed the connection"},
		{`the broker connection has died and the request will be retried on a new connection`,
			"the connection to the broker was lost"},
		{`invalid large response size [^?\n]*tls endpoint\?`, TextNeedsTLS},
		{`invalid large response size [^?\n]*port correct\?`, "the address is that of an HTTP listener"},
		{`invalid (large|negative) response size -?\d+( > limit \d+: response exceeds BrokerMaxReadBytes)?`,
			"the response is too large, or does not come from a Kafka listener"},
		{`tls: first record does not look like a TLS handshake`, "the listener does not use TLS"},
		{`broker is too old; the broker has already indicated [\w ]*request`,
			"the listener does not support the request"},
		{`broker replied that the controller broker is (not available|\d+, but did not [\w ]*list)`,
			"no controller is available"},
		{`broker replied [^\n]* broker coordinator (-?\d+), but did not reply [\w ]*list`,
			"the coordinator, broker $1, is not available"},
		{`(^|: |\()unknown broker($|\n|\))`, "${1}the broker is fenced or not registered$2"},
		{`records have timed out before they were able to be produced`, "the records were not acknowledged in time"},
		{`record failed after being retried too many times`, "the brokers kept rejecting the record"},
		{`unable to [A-Z]+ "[^"]*": (\w+ "[^"]*": )?`, "the schema registry did not respond: "},
		{`(no response within [^:\n]+): context deadline exceeded`, "$1"},
		{`context deadline exceeded( \(Client\.Timeout [^)]*\))?`, "a broker did not respond in time"},
		{`context canceled|client closed\b`, "interrupted"},
	} {
		list = append(list, rewording{regexp.MustCompile(r[0]), r[1]})
	}
	return list
})
