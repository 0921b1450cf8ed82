package event

// Audit is an entry for the audit log: a denial, or an administrative change that is about to be made.
type Audit struct {
	Client  *Identity // nil if the controller gives up a guarantee on its own, as the configuration allows
	Denied  bool
	Request string // the name of the request's type
	Detail  string // without secrets
}

// Audit adds an entry to the audit log. Like a probe, it has no consequence for the broker.
func (b *Buf) Audit(a Audit) { b.audits = append(b.audits, a) }

// Audits returns the entries added since the last Reset.
func (b *Buf) Audits() []Audit { return b.audits }
