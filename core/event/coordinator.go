package event

// KeyedRequest is a request for the coordinator of one key, such as a group ID.
type KeyedRequest interface {
	Rejectable
	CoordinatorKey() string
}

// Client identifies the sender of a request. Requests that need it embed it.
type Client struct {
	ClientID   string
	ClientHost string // in Kafka's form: "/192.0.2.1"
}

// SetClientHost records the address of the connection, which only the I/O layer knows.
func (c *Client) SetClientHost(ip string) { c.ClientHost = "/" + ip }

// CoordinatorCall carries a request from a router to the coordinator of one partition of an internal topic. Index is
// its position in the client's request.
type CoordinatorCall struct {
	Index     int
	Partition int32
	Request   Rejectable
	Principal string // of the client; empty for a request of a broker
}

// CoordinatorResult is the response to CoordinatorCall.
type CoordinatorResult struct {
	Index int
	Reply Body
}

func (*CoordinatorCall) body()   {}
func (*CoordinatorResult) body() {}
