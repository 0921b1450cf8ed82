package highwatertest

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/net/kafka"
)

// Trigger is a point in the work of the clients at which a fault becomes due; see [Fault.On].
type Trigger struct {
	kind  string
	api   kmsg.Key
	group string
}

const (
	onRequest   = "request"
	onResponse  = "response"
	onRebalance = "rebalance"
)

// Request is the moment at which a client writes a request of an API. The fault comes first, so a client that it kills
// or disconnects never sends the request, and one that it pauses or isolates sends it when the fault ends.
func Request(api kmsg.Key) Trigger { return Trigger{kind: onRequest, api: api} }

// Response is the moment at which a broker has executed a request of an API, and the client has yet to receive the
// response. Responses of Fetch and ShareFetch count only if they have records.
func Response(api kmsg.Key) Trigger { return Trigger{kind: onResponse, api: api} }

// Rebalance is the beginning of a rebalance of a group, including the one that forms it: the first JoinGroup for a new
// generation, or the first heartbeat response with a new epoch.
func Rebalance(group string) Trigger { return Trigger{kind: onRebalance, group: group} }

// String formats t as ParseFault reads it.
func (t Trigger) String() string {
	if t.kind == onRebalance {
		return t.kind + ":" + t.group
	}
	return t.kind + ":" + t.api.Name()
}

// GoString is String, so that rapid prints triggers readably.
func (t Trigger) GoString() string { return t.String() }

func parseTrigger(text string) (t Trigger, err error) {
	kind, rest, _ := strings.Cut(text, ":")
	t.kind = kind
	switch kind {
	case onRequest, onResponse:
		t.api, err = parseAPI(rest)
	case onRebalance:
		t.group = rest
	default:
		err = fmt.Errorf("unknown trigger %q: use request:API, response:API or rebalance:GROUP, or follow another "+
			"fault with when=fired:LABEL", text)
	}
	return t, err
}

func (f Fault) validateTrigger() error {
	switch t := f.trigger; {
	case f.nth < 0:
		return fmt.Errorf("nth is %d, must be at least 1", f.nth)
	case f.isRequestFault() && t.kind != "":
		return fmt.Errorf("%s takes no trigger: choose the request with nth, from and after", f.kind)
	case t.kind == "" && !f.isRequestFault() && (f.nth != 0 || f.from != ""):
		return errors.New("nth and from need a trigger: add on=request:API, on=response:API or on=rebalance:GROUP")
	case t.kind == onRebalance && t.group == "":
		return errors.New("the group of the trigger is empty")
	case t.kind == onRebalance && f.from != "":
		return errors.New("a rebalance has no sender: remove from")
	case t.kind == onRequest, t.kind == onResponse:
		return validateAPI(t.api)
	}
	return nil
}

// servedAPIs returns the APIs that faults can name: those that the brokers serve after a connection's handshake.
func servedAPIs() (keys []kmsg.Key) {
	handshake := []kmsg.Key{kmsg.ApiVersions, kmsg.SASLHandshake, kmsg.SASLAuthenticate}
	for _, api := range kafka.APIs() {
		if key := kmsg.Key(api.Key); !slices.Contains(handshake, key) {
			keys = append(keys, key)
		}
	}
	return keys
}

func parseAPI(name string) (kmsg.Key, error) {
	for _, key := range servedAPIs() {
		if strings.EqualFold(key.Name(), name) {
			return key, nil
		}
	}
	return 0, fmt.Errorf("unknown API %q: use one of %s", name, listAPIs(servedAPIs()))
}

func validateAPI(key kmsg.Key) error {
	_, err := parseAPI(key.Name())
	return err
}

func listAPIs(keys []kmsg.Key) string {
	var names []string
	for _, key := range keys {
		names = append(names, key.Name())
	}
	slices.Sort(names)
	return strings.Join(slices.Compact(names), ", ")
}
