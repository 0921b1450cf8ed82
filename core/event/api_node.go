package event

// This file defines the operations that concern the broker that receives them.

// DescribeNode requests the local problems of a broker.
//
//wire:operation
type DescribeNode struct{}

// Descriptor implements Request.
func (*DescribeNode) Descriptor() Descriptor { return Descriptor{Route: RouteLocal} }

// ErrorReply implements Rejectable.
func (*DescribeNode) ErrorReply(f Failure) Body { return failed(&DescribeNodeReply{}, f) }

// DescribeNodeReply is the response to DescribeNode.
//
//wire:message
type DescribeNodeReply struct {
	AdminReply `wire:"1"`
	// Conditions are unknown to the core. The protocol layer adds them to a response without an error.
	Conditions []Condition `wire:"2"`
}

// Condition is a current problem of one broker; see server/diagnostics/condition.
type Condition struct {
	Kind    string `wire:"1"`
	Remedy  string `wire:"2"`
	Subject string `wire:"3"`
	Detail  string `wire:"4"`
	SinceMs int64  `wire:"5"` // This is in Unix milliseconds, by the broker's clock.
}

// DescribePrincipal requests the principal that the broker has derived from the client's credentials.
//
//wire:operation
type DescribePrincipal struct{}

// Descriptor implements Request.
func (*DescribePrincipal) Descriptor() Descriptor { return Descriptor{Route: RouteLocal} }

// ErrorReply implements Rejectable.
func (*DescribePrincipal) ErrorReply(f Failure) Body { return failed(&DescribePrincipalReply{}, f) }

// DescribePrincipalReply is the response to DescribePrincipal.
//
//wire:message
type DescribePrincipalReply struct {
	AdminReply `wire:"1"`
	Principal  string `wire:"2"`
}

// Diagnostic is an Operation that server/diagnostics authorizes and answers without the event loops, so that a stalled
// broker still responds. It reaches the core only in a simulated broker, which refuses it.
type Diagnostic interface {
	Operation
	diagnostic()
}

// diagnosticOperation is embedded in each Diagnostic.
type diagnosticOperation struct{}

func (diagnosticOperation) diagnostic() {}

// Descriptor implements Request.
func (diagnosticOperation) Descriptor() Descriptor { return Descriptor{Route: RouteLocal} }

// ErrorReply implements Rejectable.
func (diagnosticOperation) ErrorReply(f Failure) Body { return failed(&DiagnosticReply{}, f) }

// Diagnose requests information about a broker's process.
//
//wire:operation
type Diagnose struct {
	diagnosticOperation `wire:"-"`

	Subject DiagnosticSubject `wire:"1"`
	// Node, if set, asks the receiver to pass the query on to that node, which may lack a client listener.
	Node *int32 `wire:"2"`
	// WindowMs is how long to measure the clients or the CPU.
	WindowMs int64        `wire:"3"`
	Filter   ClientFilter `wire:"4"`
}

// DiagnosticSubject selects what Diagnose asks for. Package diagnostics lists the values.
type DiagnosticSubject string

// ClientFilter selects the clients that Diagnose lists. Empty fields match all.
type ClientFilter struct {
	Principal string `wire:"1"`
	ClientID  string `wire:"2"`
	Limit     int    `wire:"3"` // The busiest clients are kept. 0 selects the broker's limit.
}

// ReportCanary stores the latest report of a canary in a broker's memory.
//
//wire:operation
type ReportCanary struct {
	diagnosticOperation `wire:"-"`

	Topic string `wire:"1"`
	// Report is a diagnostics.CanaryReport as JSON, the form in which commands and the console show it.
	Report []byte `wire:"2"`
}

// DiagnosticReply is the response to a Diagnostic.
//
//wire:message
type DiagnosticReply struct {
	AdminReply `wire:"1"`
	Content    []byte `wire:"2"` // It is compressed with gzip.
}
