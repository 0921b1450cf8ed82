package event

// Entity types of client quotas (KIP-546, KIP-612).
const (
	QuotaUser     = "user"
	QuotaClientID = "client-id"
	QuotaIP       = "ip"
)

// Quota keys. All are rates per second and per broker.
const (
	QuotaProduce     = "producer_byte_rate"
	QuotaFetch       = "consumer_byte_rate"
	QuotaRequests    = "request_percentage"
	QuotaMutations   = "controller_mutation_rate"
	QuotaConnections = "connection_creation_rate"
)

// QuotaComponent is one part of the entity that a quota applies to.
type QuotaComponent struct {
	Type    string `wire:"1"`
	Name    string `wire:"2"`
	Default bool   `wire:"3"` // any name without a quota of its own; Name is empty
}

// QuotaValue is a quota or, with Remove, its deletion.
type QuotaValue struct {
	Key    string `wire:"1"`
	Bits   uint64 `wire:"2"` // of an IEEE 754 double, because the core has no floating point
	Remove bool   `wire:"3"`
}

// QuotaEntry holds the quotas of one entity, or the changes to them.
type QuotaEntry struct {
	Entity []QuotaComponent `wire:"1"`
	Values []QuotaValue     `wire:"2"`
}

// Match types of a QuotaFilter.
const (
	QuotaMatchExact int8 = iota
	QuotaMatchDefault
	QuotaMatchAny
)

// QuotaFilter selects entities by one component. Default is set if the request's name is null.
type QuotaFilter struct {
	QuotaComponent
	Match int8
}

// DescribeQuotas lists the entities that match all filters.
type DescribeQuotas struct {
	Filters []QuotaFilter
	Strict  bool // omit entities that have further components
}

// Descriptor implements Request.
func (*DescribeQuotas) Descriptor() Descriptor { return Descriptor{Route: RouteLocal} }

// ErrorReply implements Rejectable.
func (*DescribeQuotas) ErrorReply(f Failure) Body { return &DescribeQuotasReply{Failure: f} }

// DescribeQuotasReply is the response to DescribeQuotas.
type DescribeQuotasReply struct {
	Failure
	Entries []QuotaEntry
}

// CountCodes implements Response.
func (r *DescribeQuotasReply) CountCodes(c CodeCounter) { c.Count(r.Code) }

// AlterQuotas changes quotas, atomically per entry. The response is an ItemsReply.
//
//wire:message
type AlterQuotas struct {
	Entries      []QuotaEntry `wire:"1"`
	ValidateOnly bool         `wire:"2"`
}

// Descriptor implements Request.
func (*AlterQuotas) Descriptor() Descriptor { return adminDescriptor(DefaultTimeout) }

// ErrorReply implements Rejectable.
func (r *AlterQuotas) ErrorReply(f Failure) Body { return &ItemsReply{repeat(f, len(r.Entries))} }

func (*DescribeQuotas) body()      {}
func (*DescribeQuotasReply) body() {}
