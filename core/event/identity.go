package event

// Identity describes the client of a connection. The I/O layer establishes it before the connection's first request
// reaches the core. It is immutable, and reauthentication cannot change it.
type Identity struct {
	// Listener is the name of the listener that accepted the connection, or PeerListener for a client inside a broker
	// process. It is empty in a request that another broker forwarded.
	Listener string `wire:"-"`
	// Principal is TYPE:NAME, as in ACLs.
	Principal string `wire:"1"`
	// Host is the client's IP address in canonical form, without a zone. IPv4-mapped addresses are unmapped.
	Host string `wire:"2"`
}

// Principals.
const (
	// UserPrefix precedes the name of every client's principal.
	UserPrefix = "User:"
	// Anonymous is the principal of a client that did not have to authenticate.
	Anonymous = UserPrefix + "ANONYMOUS"
	// BrokerPrincipal is the principal of a broker acting on its own behalf. No client can obtain it.
	BrokerPrincipal = "Broker:internal"
)

// ListenerOrdinal separates a listener's name from its ordinal if several listeners share the name: the second
// unnamed listener is PLAINTEXT#2.
const ListenerOrdinal = "#"

// CodeListenerNotFound reports that a partition's leader lacks the client's listener.
const CodeListenerNotFound Code = 72

// SenderOf returns the node that an inter-broker request claims to come from. ok is false if it names none.
func SenderOf(request Body) (node NodeID, ok bool) {
	switch r := request.(type) {
	case *Packet:
		return r.From.Node, true
	case *Introduce:
		return r.Self.Node, true
	case *RegisterBroker:
		return r.Broker, true
	case *BrokerHeartbeat:
		return r.Broker, true
	case *Forward:
		return r.Broker, true
	case *RelayShare:
		return r.From, true
	case *RelayTxn:
		return r.Origin.Node, true
	case *ReplicaFetch:
		return r.Node, true
	}
	return NoNode, false
}
