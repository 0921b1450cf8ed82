package event

// MirrorRole tells whether a mirror writes a partition.
type MirrorRole uint8

// Mirror roles.
const (
	NotMirrored MirrorRole = iota
	Mirrored               // only the mirror may change the log
	Promoted               // writable, but the log may have open transactions of the source's producers
	FailingBack            // the topic has a Fence; only an Assignment has this role
)

// MirroredProducers is the bit that is set in the producer ID of a mirrored batch. No cluster allocates such IDs.
const MirroredProducers = 1 << 62

// MirrorManager returns the address of a broker's mirror manager.
func MirrorManager() Machine { return Machine{Role: RoleMirror} }

// MirrorSource tells how to connect to a source cluster. It holds secrets, which its String method omits.
type MirrorSource struct {
	Servers                string // HOST:PORT,...
	Protocol, Mechanism    string // security.protocol and sasl.mechanism
	User, Password, Token  string // with a TokenEndpoint, User and Password are the OAuth client's ID and secret
	TokenEndpoint, Scope   string // for OAUTHBEARER without a Token
	Extensions             string // for OAUTHBEARER: KEY=VALUE,...
	Roots, Chain, Key      string // PEM
	SkipHostnameValidation bool
	Registry, RegistryUser string // the URL of a schema registry, and USER:PASSWORD for it
}

// String returns the bootstrap addresses.
func (s MirrorSource) String() string { return s.Servers }

// MirrorCall is a client request of the mirror manager. It is the Body of an OpSendRequest without an address, whose
// response always has a *MirrorResult.
type MirrorCall struct {
	Mirror string        // the name; set with Source
	Source *MirrorSource // nil for the broker's own cluster
	Broker NodeID        // NoNode for the coordinator of the request's group, or else any broker
	// Request is a *Metadata, *DescribeConfigs, *Fetch, *ListOffsets, *ListGroups, *OffsetFetch, *OffsetCommit,
	// *ListConfigResources, *ShareOffsets that describes, *MirrorCopy or an Operation.
	Request Body
}

// MirrorResult is the outcome of a MirrorCall: either Reply or Error is set. The Records of a FetchReply are one
// piece per batch, which the receiver owns, and have passed through mirror.Convert.
type MirrorResult struct {
	Reply Body
	Error string
}

// MirrorCopy asks the I/O layer to copy users, ACLs, quotas and the schemas of MirrorSource.Registry once.
type MirrorCopy struct {
	Users, ACLs, Quotas bool
	Local               string // a regular expression for the principals to leave alone
	Owned               string // MirrorCopied.Owned of the last copy
	Cluster             string // the ID of the source; nothing is copied from another cluster
}

// MirrorCopied is the response to MirrorCopy.
type MirrorCopied struct {
	Summary         string // what the cluster now has from the source; never empty
	Owned           string // identifies those entries, which alone a later copy may change or delete
	Problems, Notes []string
}

// Truncation makes every replica of a partition discard committed records, when its topic fails back. The
// zero value discards nothing.
type Truncation struct {
	Epoch       int32 `wire:"1"` // the first leader epoch after the truncation; batches from it on are not affected
	LastEpoch   int32 `wire:"2"` // the leader epoch of the batch that ends at Offset, or -1
	SourceEpoch int32 `wire:"3"` // that batch's leader epoch in the mirror's source, or -1
	Offset      int64 `wire:"4"` // the first offset to discard
}

// ProbeMirror asks a leader where a mirrored log ends.
type ProbeMirror struct {
	TP          TP
	LeaderEpoch int32
}

// MirrorProbed is the response to ProbeMirror. It succeeds only if the whole log is committed.
type MirrorProbed struct {
	Failure
	Start, End int64
	Last       []byte          // the header of the last batch; nil if the local log is empty
	Open       []ProducerState // the producers whose transactions are open at End
}

func (*MirrorCall) body()   {}
func (*MirrorResult) body() {}
func (*ProbeMirror) body()  {}
func (*MirrorProbed) body() {}
func (*MirrorCopy) body()   {}
func (*MirrorCopied) body() {}
