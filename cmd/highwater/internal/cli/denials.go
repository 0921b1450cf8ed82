package cli

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/acl"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/server/admin"
)

// Many responses have no field for a message, and the client library drops most of the others. So the connections of a
// command note its denials (watched_conn.go), and its error lists them
// (docs/internals/design/interfaces.md#access-control).

const (
	// maxDenials limits the permissions that one error lists.
	maxDenials = 10
	// lookupTimeout limits the requests that complete the denials.
	lookupTimeout = 3 * time.Second
)

// denial is a permission that a broker has refused.
type denial struct {
	acl.Denial          // without the principal; zero if only the message describes it
	topicID    [16]byte // stands for a missing name
	message    string   // the broker's, if the permission is unknown
}

// denials collects the denials of one command. It is safe for concurrent use.
type denials struct {
	mu      sync.Mutex
	seen    []denial
	needed  []acl.Denial // see WillNeed
	dialer  *Dialer
	address string // of a broker that has responded

	wait *commandWait // nil before BeginWait; only the goroutine of the command uses it
}

type denialsKey struct{}

// denialsOf returns the denials of the command that ctx belongs to.
func denialsOf(ctx context.Context) *denials {
	if ds, ok := ctx.Value(denialsKey{}).(*denials); ok {
		return ds
	}
	return &denials{}
}

// ExplainFailures makes the errors of cmd and of all its subcommands name the permissions that brokers have denied,
// and the lack of an active controller.
func ExplainFailures(cmd *cobra.Command) {
	for _, sub := range cmd.Commands() {
		ExplainFailures(sub)
	}
	run := cmd.RunE
	if run == nil {
		return
	}
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		ds := &denials{}
		ctx := context.WithValue(cmd.Context(), denialsKey{}, ds)
		cmd.SetContext(ctx)
		err := run(cmd, args)
		if ds.wait != nil {
			defer ds.wait.cancel()
			ctx = ds.wait.ctx
		}
		return ds.explainTimeout(ctx, ds.explain(ctx, err))
	}
}

// WillNeed declares a permission that the command of ctx cannot do without, and that implies DESCRIBE. If the command
// is denied DESCRIBE on that resource, its error asks for this permission at once.
func WillNeed(ctx context.Context, op event.ACLOperation, kind event.ACLResource, name string) {
	ds := denialsOf(ctx)
	ds.mu.Lock()
	defer ds.mu.Unlock()
	ds.needed = append(ds.needed, acl.Denial{Operation: op, Resource: kind, Name: name})
}

func (ds *denials) setBroker(d *Dialer, address string) {
	ds.mu.Lock()
	defer ds.mu.Unlock()
	ds.dialer, ds.address = d, address
}

// broker returns the arguments of the last call of setBroker, or nil if no broker has responded.
func (ds *denials) broker() (d *Dialer, address string) {
	ds.mu.Lock()
	defer ds.mu.Unlock()
	return ds.dialer, ds.address
}

func (ds *denials) add(d denial) {
	ds.mu.Lock()
	defer ds.mu.Unlock()
	if len(ds.seen) < maxDenials && !slices.Contains(ds.seen, d) {
		ds.seen = append(ds.seen, d)
	}
}

// deniedError is an error that is due to missing permissions.
type deniedError struct {
	text    string
	cause   error
	missing acl.Denial // zero if text names them
}

// Denied marks err as due to a permission, for a denial on a connection that is not watched.
func Denied(err error, op event.ACLOperation, kind event.ACLResource, name string) error {
	return &deniedError{err.Error(), err, acl.Denial{Operation: op, Resource: kind, Name: name}}
}

func (e *deniedError) Error() string { return e.text }
func (e *deniedError) Unwrap() error { return e.cause }

// explain adds a line to err for each denial that it does not name yet. A finding is no failure of the command, so the
// denials that it has tolerated are left out.
func (ds *denials) explain(ctx context.Context, err error) error {
	if marked, ok := errors.AsType[*deniedError](err); ok {
		ds.add(denial{Denial: marked.missing})
	}
	ds.mu.Lock()
	seen, needed, dialer, address := slices.Clone(ds.seen), ds.needed, ds.dialer, ds.address
	ds.mu.Unlock()
	if err == nil || len(seen) == 0 || dialer == nil {
		return err
	}
	text := admin.ErrorText(err)
	coded, _ := errors.AsType[*CodedError](err)
	if coded != nil && coded.Code == ExitFinding && !isDenial(err) {
		return err
	}

	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	cl, invalid := dialer.clientFor(ctx, address)
	if invalid != nil {
		return err
	}
	defer cl.Close()
	broker := cl.SeedBrokers()[0]
	principal := ownPrincipal(ctx, broker)
	for _, d := range seen {
		line := d.message
		if d.Operation != 0 {
			d.Principal = principal
			line = d.complete(ctx, broker, needed).String()
			text = strings.ReplaceAll(text, d.String(), line) // The broker may have named a weaker permission.
		}
		if !strings.Contains(text, line) {
			text += "\n" + line
		}
	}
	return &deniedError{text: text, cause: err}
}

// isDenial reports whether err wraps the error code of a denial.
func isDenial(err error) bool {
	return slices.ContainsFunc(deniable, func(kind event.ACLResource) bool {
		return errors.Is(err, kerr.ErrorForCode(int16(acl.DenialCode(kind))))
	})
}

// ownPrincipal returns the client's principal, which a certificate or a token does not show, or "" after a failure.
func ownPrincipal(ctx context.Context, broker kmsg.Requestor) string {
	reply, err := admin.Call[*event.DescribePrincipalReply](ctx, broker, &event.DescribePrincipal{})
	if err != nil {
		return ""
	}
	return reply.Principal
}

// complete returns the permission to ask for.
func (d *denial) complete(ctx context.Context, broker kmsg.Requestor, needed []acl.Denial) acl.Denial {
	missing := d.Denial
	if missing.Name == "" && d.topicID != [16]byte{} {
		missing.Name, _ = lookUpTopic(ctx, broker, kmsg.MetadataRequestTopic{TopicID: d.topicID})
	}
	if missing.Operation == event.ACLCreate { // The response is the same if the topic exists, but is hidden.
		if _, absent := lookUpTopic(ctx, broker, kmsg.MetadataRequestTopic{Topic: &missing.Name}); absent {
			return missing
		}
		missing.Operation = event.ACLDescribe
	}
	for _, need := range needed {
		implied := missing.Operation == event.ACLDescribe && missing.Name == need.Name
		unnamed := missing.Operation == need.Operation && missing.Name == ""
		if missing.Resource == need.Resource && (implied || unnamed) {
			need.Principal = missing.Principal
			return need
		}
	}
	return missing
}

// lookUpTopic returns the name of a topic, or "" if that is hidden, and whether the topic is known not to exist.
func lookUpTopic(ctx context.Context, broker kmsg.Requestor, t kmsg.MetadataRequestTopic) (name string, absent bool) {
	resp, err := (&kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{t}}).RequestWith(ctx, broker)
	if err != nil || len(resp.Topics) != 1 || resp.Topics[0].Topic == nil {
		return "", false
	}
	return *resp.Topics[0].Topic, resp.Topics[0].ErrorCode == kerr.UnknownTopicOrPartition.Code
}
