package admin

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// QuotaEntity maps each of an entity's types (user, client-id, ip) to a name, or to nil for the default.
type QuotaEntity map[string]*string

// Quota holds the quotas of one entity, by key.
type Quota struct {
	Entity QuotaEntity        `json:"entity"`
	Values map[string]float64 `json:"quotas"`
}

// Check applies CheckName to the names of e.
func (e QuotaEntity) Check() (err error) {
	for _, kind := range slices.Sorted(maps.Keys(e)) {
		err = cmp.Or(err, CheckName(kind, message(e[kind])))
	}
	return err
}

// Quotas returns the quotas of the entities that have all the components of filter.
func Quotas(ctx context.Context, cl kmsg.Requestor, filter QuotaEntity) ([]Quota, error) {
	req := kmsg.NewPtrDescribeClientQuotasRequest()
	for kind, name := range filter {
		c := kmsg.DescribeClientQuotasRequestComponent{EntityType: kind, Match: name}
		if name == nil {
			c.MatchType = kmsg.QuotasMatchTypeDefault
		}
		req.Components = append(req.Components, c)
	}
	resp, err := req.RequestWith(ctx, cl)
	if err != nil {
		return nil, err
	}
	quotas := []Quota{}
	for _, e := range resp.Entries {
		q := Quota{QuotaEntity{}, map[string]float64{}}
		for _, c := range e.Entity {
			q.Entity[c.Type] = c.Name
		}
		for _, v := range e.Values {
			q.Values[v.Key] = v.Value
		}
		quotas = append(quotas, q)
	}
	return quotas, ResponseError(resp.ErrorCode, resp.ErrorMessage)
}

// AlterQuota atomically sets the values of q and removes the given keys.
func AlterQuota(ctx context.Context, cl Client, q Quota, remove ...string) error {
	var e kmsg.AlterClientQuotasRequestEntry
	for _, kind := range slices.Sorted(maps.Keys(q.Entity)) {
		e.Entity = append(e.Entity, kmsg.AlterClientQuotasRequestEntryEntity{Type: kind, Name: q.Entity[kind]})
	}
	for _, key := range slices.Sorted(maps.Keys(q.Values)) {
		e.Ops = append(e.Ops, kmsg.AlterClientQuotasRequestEntryOp{Key: key, Value: q.Values[key]})
	}
	for _, key := range remove {
		e.Ops = append(e.Ops, kmsg.AlterClientQuotasRequestEntryOp{Key: key, Remove: true})
	}
	resp, err := (&kmsg.AlterClientQuotasRequest{Entries: []kmsg.AlterClientQuotasRequestEntry{e}}).RequestWith(ctx, cl)
	if err != nil {
		return err
	}
	for _, r := range resp.Entries {
		err = cmp.Or(err, ResponseError(r.ErrorCode, r.ErrorMessage))
	}
	return err
}
