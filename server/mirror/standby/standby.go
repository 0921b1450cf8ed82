// Package standby copies users, ACLs, quotas and schemas from a mirror's source, and follows their changes
// (docs/internals/design/recovery.md#what-a-recovery-carries).
//
//	source's entries --+
//	target's entries --+--> compare, by name --> put, remove --> target
//	owned entries    --+                    \--> problems, notes, and the owned entries for the next copy
//
// The mirror owns an entry that it has written, or has found equal to the source's, until another client changes it.
// It changes and deletes only what it owns, and reports any other difference. It never touches a local principal:
// a super user, an administrator that the target has of its own, or one that the operator names.
//
// A copy keeps no state but the list of owned entries, which core/mirror stores. If a cluster cannot be read, or the
// source has another cluster ID, nothing of that kind changes. Start with Copy, then reconcile.go.
package standby

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/server/admin"
)

// Ends are the two sides of a copy.
type Ends struct {
	Source, Target admin.Client
	SourceSchemas  *RemoteRegistry // nil unless schemas are copied
	TargetSchemas  Registry
	Explain        func(error) string // describes an error of a cluster
	// Timeout limits the copy of users, ACLs and quotas, and then the writes of schemas, unless it is 0. The next copy
	// continues where they have ended.
	Timeout time.Duration
}

func (e *Ends) withTimeout(ctx context.Context) (context.Context, context.CancelFunc) {
	if e.Timeout == 0 {
		return ctx, func() {}
	}
	return context.WithTimeout(ctx, e.Timeout)
}

// pass is one copy.
type pass struct {
	Ends
	request *event.MirrorCopy
	// claiming is set if the pass changes nothing, and takes every entry of the target for the mirror's.
	claiming bool
	// whyLocal returns why a principal's entries are not copied, or "".
	whyLocal func(principal string) string

	ownedBefore, owned ownership
	counts             []string
	visited            []byte   // the letters of the kinds that are done
	replaced           []string // while claiming
	omitted            int      // settings, modes and fields of the source's registry that are not copied
	result             event.MirrorCopied
}

// Copy makes the target follow the source once. What it does not finish before ctx ends is reported as a problem.
func Copy(ctx context.Context, ends Ends, req *event.MirrorCopy) *event.MirrorCopied {
	p := &pass{Ends: ends, request: req}
	p.run(ctx)
	return &p.result
}

// Claim prepares a failback, in which the source's entries replace the target's. It changes nothing. A Copy with the
// result's Owned may change or delete every entry that is not local, and replaced describes those that it would now.
func Claim(ctx context.Context, ends Ends, req *event.MirrorCopy) (result *event.MirrorCopied, replaced []string) {
	p := &pass{Ends: ends, request: req, claiming: true}
	p.run(ctx)
	return &p.result, p.replaced
}

func (p *pass) run(ctx context.Context) {
	p.ownedBefore, p.owned = parseOwnership(p.request.Owned), ownership{}
	if p.request.Users || p.request.ACLs || p.request.Quotas {
		limited, cancel := p.withTimeout(ctx)
		p.copyAccess(limited)
		cancel()
	}
	if p.SourceSchemas != nil {
		p.copySchemas(ctx)
	}
	p.result.Owned = p.owned.String()
	p.result.Summary = strings.Join(p.counts, ", ")
}

// ClusterID asks a cluster for its ID, without the client's cache.
func ClusterID(ctx context.Context, client kmsg.Requestor) (string, error) {
	req := kmsg.NewPtrMetadataRequest()
	req.Topics = []kmsg.MetadataRequestTopic{}
	resp, err := req.RequestWith(ctx, client)
	if err != nil || resp.ClusterID == nil {
		return "", err
	}
	return *resp.ClusterID, nil
}

// readSource calls read with one current broker, which must be of the requested cluster both before and afterwards.
// Another cluster can take over an address at any time, and can also give it back.
func (p *pass) readSource(ctx context.Context, read func(kmsg.Requestor) error) error {
	broker := admin.OneBroker(p.Source)
	if err := p.checkSource(ctx, broker); err != nil {
		return err
	}
	if err := checkCurrent(ctx, broker, broker.Node()); err != nil {
		return fmt.Errorf("broker %d of the source may be out of date, and the next copy asks again: %s", broker.Node(),
			p.Explain(err))
	}
	if err := read(broker); err != nil {
		return err
	}
	return p.checkSource(ctx, broker)
}

// checkSource returns an error unless a broker of the source belongs to the requested cluster.
func (p *pass) checkSource(ctx context.Context, broker kmsg.Requestor) error {
	if mutant.Enabled(mutant.StandbyTrustsAddress) {
		return nil
	}
	switch id, err := ClusterID(ctx, broker); {
	case err != nil:
		return fmt.Errorf("read the source's cluster ID: %s", p.Explain(err))
	case id != p.request.Cluster:
		return fmt.Errorf("the source is now cluster %.100s, not %.100s", id, p.request.Cluster)
	}
	return nil
}

func (p *pass) addProblem(format string, args ...any) {
	p.result.Problems = append(p.result.Problems, fmt.Sprintf(format, args...))
}

// skip reports that a kind of entry cannot be copied now, and keeps the entries that the mirror owns.
func (p *pass) skip(k kind, reason string) {
	p.addProblem("cannot copy %s: %s", k.plural, reason)
	p.counts = append(p.counts, k.plural+" failed")
	p.keep(k)
}

// keep makes the mirror own the same entries of a kind as before.
func (p *pass) keep(k kind) {
	p.visited = append(p.visited, k.letter)
	for id, digest := range p.ownedBefore {
		if id[0] == k.letter {
			p.owned[id] = digest
		}
	}
}
