package event

// Error codes of authentication and of the credential APIs.
const (
	CodeUnsupportedSASLMechanism Code = 33
	CodeIllegalSASLState         Code = 34
	CodeSASLAuthenticationFailed Code = 58
	CodeResourceNotFound         Code = 91
	CodeDuplicateResource        Code = 92
	CodeUnacceptableCredential   Code = 93
)

// ScramMechanism selects the hash function of a SCRAM credential.
type ScramMechanism int8

// SCRAM mechanisms, with Kafka's numbering.
const (
	ScramSHA256 ScramMechanism = 1
	ScramSHA512 ScramMechanism = 2
)

// Secret holds bytes that must not appear in logs, traces or error messages.
type Secret string

// String hides the value.
func (Secret) String() string { return "[hidden]" }

// DescribeCredentials lists users' SCRAM credentials (KIP-554).
type DescribeCredentials struct {
	Users []string // empty for all
	// Export asks for the salts and keys too, with which another cluster can verify the same passwords.
	Export bool
}

// Descriptor implements Request.
func (*DescribeCredentials) Descriptor() Descriptor { return Descriptor{Route: RouteLocal} }

// ErrorReply implements Rejectable.
func (*DescribeCredentials) ErrorReply(f Failure) Body { return &DescribeCredentialsReply{Failure: f} }

// DescribeCredentialsReply has one item for each distinct user, unless the whole request failed.
type DescribeCredentialsReply struct {
	Failure
	Users []UserCredentials
}

// UserCredentials describes one user.
type UserCredentials struct {
	UserResult
	Credentials []CredentialInfo
}

// CredentialInfo describes a credential.
type CredentialInfo struct {
	Mechanism  ScramMechanism
	Iterations int32
	// Salt and Keys are set only for an export. Keys is the stored key followed by the server key (RFC 5802).
	Salt string
	Keys Secret
}

// UserResult is the outcome of a request for one user.
type UserResult struct {
	User    string `wire:"1"`
	Failure `wire:"2"`
}

// CountCodes implements Response.
func (r *DescribeCredentialsReply) CountCodes(c CodeCounter) {
	c.Count(r.Code)
	for i := range r.Users {
		c.Count(r.Users[i].Code)
	}
}

// AlterCredentials sets and deletes SCRAM credentials (KIP-554). The changes to one user are atomic.
//
//wire:message
type AlterCredentials struct {
	Changes []CredentialChange `wire:"1"` // sorted by user
}

// CredentialChange sets or deletes one credential.
type CredentialChange struct {
	User           string         `wire:"1"`
	Mechanism      ScramMechanism `wire:"2"`
	Delete         bool           `wire:"3"`
	Iterations     int32          `wire:"4"`
	Salt           string         `wire:"5"`
	SaltedPassword Secret         `wire:"6"`
	Keys           Secret         `wire:"7"` // an exported CredentialInfo.Keys, in place of SaltedPassword
}

// ByUser splits the changes into one non-empty slice for each user.
func (r *AlterCredentials) ByUser() (users [][]CredentialChange) {
	start := 0
	for i := range r.Changes {
		if i+1 == len(r.Changes) || r.Changes[i+1].User != r.Changes[i].User {
			users, start = append(users, r.Changes[start:i+1]), i+1
		}
	}
	return users
}

// Descriptor implements Request.
func (*AlterCredentials) Descriptor() Descriptor { return adminDescriptor(DefaultTimeout) }

// ErrorReply implements Rejectable.
func (r *AlterCredentials) ErrorReply(f Failure) Body {
	users := r.ByUser()
	reply := &AlterCredentialsReply{Users: make([]UserResult, len(users))}
	for i, changes := range users {
		reply.Users[i] = UserResult{changes[0].User, f}
	}
	return reply
}

// AlterCredentialsReply has one item for each slice of AlterCredentials.ByUser.
//
//wire:message
type AlterCredentialsReply struct {
	Users []UserResult `wire:"1"`
}

// CountCodes implements Response.
func (r *AlterCredentialsReply) CountCodes(c CodeCounter) {
	for i := range r.Users {
		c.Count(r.Users[i].Code)
	}
}

// Fail implements ControllerReply.
func (r *AlterCredentialsReply) Fail(f Failure) {
	for i := range r.Users {
		r.Users[i].Failure = f
	}
}

func (*DescribeCredentials) body()      {}
func (*DescribeCredentialsReply) body() {}
