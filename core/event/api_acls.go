package event

// Error codes of authorization. See also CodeTxnIDAuthorizationFailed.
const (
	CodeTopicAuthorizationFailed   Code = 29
	CodeGroupAuthorizationFailed   Code = 30
	CodeClusterAuthorizationFailed Code = 31
	CodeSecurityDisabled           Code = 54
)

// The enumerations of an ACL, with Kafka's numbering.
type (
	// ACLResource is a type of resource.
	ACLResource int8
	// ACLPattern says how an ACL's name selects resources.
	ACLPattern int8
	// ACLOperation is what a principal does to a resource.
	ACLOperation int8
	// ACLPermission is ACLAllow or ACLDeny.
	ACLPermission int8
)

// ACLAny matches every value of an enumeration. Only filters may use it.
const ACLAny = 1

// Resource types.
const (
	ACLTopic ACLResource = iota + 2
	ACLGroup
	ACLCluster
	ACLTransactionalID
	ACLDelegationToken
	ACLUser
)

// Pattern types (KIP-290).
const (
	ACLMatch ACLPattern = iota + 2 // in a filter: every pattern that covers the name
	ACLLiteral
	ACLPrefixed
)

// Operations.
const (
	ACLAll ACLOperation = iota + 2
	ACLRead
	ACLWrite
	ACLCreate
	ACLDelete
	ACLAlter
	ACLDescribe
	ACLClusterAction
	ACLDescribeConfigs
	ACLAlterConfigs
	ACLIdempotentWrite
	ACLCreateTokens
	ACLDescribeTokens
	ACLTwoPhaseCommit
)

// Permissions.
const (
	ACLDeny ACLPermission = iota + 2
	ACLAllow
)

// Names with a special meaning in an ACL.
const (
	ACLClusterName = "kafka-cluster"
	ACLWildcard    = "*" // as a literal resource name or as a host
	ACLEveryone    = UserPrefix + ACLWildcard
)

func (r ACLResource) String() string {
	return aclName(int8(r), "TOPIC", "GROUP", "CLUSTER", "TRANSACTIONAL_ID", "DELEGATION_TOKEN", "USER")
}

func (p ACLPattern) String() string    { return aclName(int8(p), "MATCH", "LITERAL", "PREFIXED") }
func (p ACLPermission) String() string { return aclName(int8(p), "DENY", "ALLOW") }

func (o ACLOperation) String() string {
	return aclName(int8(o), "ALL", "READ", "WRITE", "CREATE", "DELETE", "ALTER", "DESCRIBE", "CLUSTER_ACTION",
		"DESCRIBE_CONFIGS", "ALTER_CONFIGS", "IDEMPOTENT_WRITE", "CREATE_TOKENS", "DESCRIBE_TOKENS", "TWO_PHASE_COMMIT")
}

func aclName(value int8, names ...string) string {
	switch {
	case value == ACLAny:
		return "ANY"
	case value < ACLAny || int(value)-2 >= len(names):
		return "UNKNOWN"
	}
	return names[value-2]
}

// ACLOperations is a set in which bit n stands for operation n (KIP-430).
type ACLOperations uint16

// Has reports whether op is in the set.
func (s ACLOperations) Has(op ACLOperation) bool { return s&(1<<op) != 0 }

// ACL allows or denies one operation on the resources that Resource, Pattern and Name select.
type ACL struct {
	Resource   ACLResource   `wire:"1"`
	Pattern    ACLPattern    `wire:"2"`
	Operation  ACLOperation  `wire:"3"`
	Permission ACLPermission `wire:"4"`
	Name       string        `wire:"5"`
	Principal  string        `wire:"6"`
	Host       string        `wire:"7"` // ACLWildcard, an IP address or a CIDR range
}

// ACLFilter selects ACLs. It compares principals and hosts as text.
type ACLFilter struct {
	ACL          `wire:"1"`
	AnyName      bool `wire:"2"`
	AnyPrincipal bool `wire:"3"`
	AnyHost      bool `wire:"4"`
}

// DescribeACLs lists the ACLs that match a filter (KIP-140).
type DescribeACLs struct{ Filter ACLFilter }

// Descriptor implements Request.
func (*DescribeACLs) Descriptor() Descriptor { return Descriptor{Route: RouteLocal} }

// ErrorReply implements Rejectable.
func (*DescribeACLs) ErrorReply(f Failure) Body { return &MatchedACLs{Failure: f} }

// MatchedACLs is the result of one filter, sorted by resource. It is the response to DescribeACLs.
type MatchedACLs struct {
	Failure `wire:"1"`
	ACLs    []ACL `wire:"2"`
}

// CountCodes implements Response.
func (r *MatchedACLs) CountCodes(c CodeCounter) { c.Count(r.Code) }

// CreateACLs adds ACLs. Adding one that exists succeeds. The response is an ItemsReply.
//
//wire:message
type CreateACLs struct {
	ACLs []ACL `wire:"1"`
}

// Descriptor implements Request.
func (*CreateACLs) Descriptor() Descriptor { return adminDescriptor(DefaultTimeout) }

// ErrorReply implements Rejectable.
func (r *CreateACLs) ErrorReply(f Failure) Body { return &ItemsReply{repeat(f, len(r.ACLs))} }

// ItemsReply is a response from the controller that has only an outcome for each item.
//
//wire:message
type ItemsReply struct {
	Items []Failure `wire:"1"`
}

// CountCodes implements Response.
func (r *ItemsReply) CountCodes(c CodeCounter) {
	for i := range r.Items {
		c.Count(r.Items[i].Code)
	}
}

// Fail implements ControllerReply.
func (r *ItemsReply) Fail(f Failure) { r.Items = repeat(f, len(r.Items)) }

// DeleteACLs removes the ACLs that match any filter. Each filter takes effect completely or not at all.
//
//wire:message
type DeleteACLs struct {
	Filters []ACLFilter `wire:"1"`
}

// Descriptor implements Request.
func (*DeleteACLs) Descriptor() Descriptor { return adminDescriptor(DefaultTimeout) }

// ErrorReply implements Rejectable.
func (r *DeleteACLs) ErrorReply(f Failure) Body {
	return &DeleteACLsReply{repeat(MatchedACLs{Failure: f}, len(r.Filters))}
}

// DeleteACLsReply is the response to DeleteACLs.
//
//wire:message
type DeleteACLsReply struct {
	Filters []MatchedACLs `wire:"1"`
}

// CountCodes implements Response.
func (r *DeleteACLsReply) CountCodes(c CodeCounter) {
	for i := range r.Filters {
		c.Count(r.Filters[i].Code)
	}
}

// Fail implements ControllerReply.
func (r *DeleteACLsReply) Fail(f Failure) {
	r.Filters = repeat(MatchedACLs{Failure: f}, len(r.Filters))
}

func (*DescribeACLs) body() {}
func (*MatchedACLs) body()  {}
