// Package acl authorizes client requests with the semantics of Kafka's StandardAuthorizer (KIP-801).
//
//	request --Guard.Screen--> the allowed part --> served --> response --Decision.Finish--> with the denied items
//
// A Policy evaluates the ACLs of a metadata image. A Guard applies it to requests: rules.go has the rule for each type,
// and a request without a rule is refused. Each router screens every request before it serves it, and the active
// controller screens forwarded requests again, against the latest metadata.
//
// A decision about a name does not depend on whether the resource exists. Its reason names the missing permission
// (denial.go), but no resource that the client has not named and may not describe.
package acl
