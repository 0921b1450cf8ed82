package metadata

import (
	"cmp"
	"errors"
	"fmt"
	"iter"
	"net/netip"
	"slices"
	"strings"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/wire"
)

// keyQuota is the API key of Kafka's ClientQuotaRecord.
const keyQuota = 14

// QuotaRecord sets or removes one quota of an entity.
type QuotaRecord struct {
	Entity []event.QuotaComponent
	event.QuotaValue
}

// QuotaEntity is the canonical form of an entity. An absent component is empty, and a default one is QuotaDefault.
type QuotaEntity struct{ User, ClientID, IP string }

// QuotaDefault stands for a default component. It is not UTF-8, so no quota has it as a name.
const QuotaDefault = "\xff"

// NewQuotaEntity validates components. If they are invalid, it returns the reason.
func NewQuotaEntity(components []event.QuotaComponent) (e QuotaEntity, reason string) {
	for _, c := range components {
		var name *string
		switch c.Type {
		case event.QuotaUser:
			name = &e.User
		case event.QuotaClientID:
			name = &e.ClientID
		case event.QuotaIP:
			name = &e.IP
		default:
			return e, fmt.Sprintf("Entity type %.100q is not user, client-id or ip.", c.Type)
		}
		switch {
		case *name != "":
			return e, "Entity type " + c.Type + " is given twice."
		case c.Default:
			*name = QuotaDefault
		case c.Name == "" || c.Name == QuotaDefault:
			return e, "The name for entity type " + c.Type + " is empty or invalid."
		case c.Type == event.QuotaIP:
			ip, err := netip.ParseAddr(c.Name)
			if err != nil {
				return e, fmt.Sprintf("%.100q is not an IP address.", c.Name)
			}
			*name = ip.Unmap().WithZone("").String()
		default:
			*name = c.Name
		}
	}
	if len(components) == 0 || e.IP != "" && len(components) > 1 {
		return e, "An entity must be a user, a client ID, both, or an IP address alone."
	}
	return e, ""
}

// BadQuota returns the reason why v is not valid for e, or "".
func BadQuota(e QuotaEntity, v event.QuotaValue) string {
	const infinity, maxInt64, maxInt32 = 0x7ff << 52, 0x43e << 52, 0x41dfffffffc00000 // as doubles
	keys := []string{event.QuotaProduce, event.QuotaFetch, event.QuotaRequests, event.QuotaMutations}
	largest := uint64(maxInt64)
	if e.IP != "" {
		keys, largest = []string{event.QuotaConnections}, maxInt32
	}
	switch exponent := int(v.Bits>>52) - 1023; {
	case !slices.Contains(keys, v.Key):
		return fmt.Sprintf("Quota %.100q is not valid for this entity: use %s.", v.Key, strings.Join(keys, ", "))
	case v.Remove:
	case v.Bits == 0 || v.Bits >= infinity: // includes NaN and negative numbers
		return "Quota " + v.Key + " must be a finite number above 0."
	case v.Key == event.QuotaRequests || v.Key == event.QuotaMutations:
	case v.Bits > largest:
		return "Quota " + v.Key + " is too large."
	case exponent < 0 || v.Bits<<(12+exponent) != 0:
		return "Quota " + v.Key + " must be a whole number."
	}
	return ""
}

type quotaKey struct {
	QuotaEntity
	key string
}

func compareQuotas(a, b quotaKey) int {
	return cmp.Or(strings.Compare(a.User, b.User), strings.Compare(a.ClientID, b.ClientID),
		strings.Compare(a.IP, b.IP), strings.Compare(a.key, b.key))
}

// Quota returns the quota that is set for exactly e and key, or nil. The caller must not modify it.
func (im *Image) Quota(e QuotaEntity, key string) *QuotaRecord {
	r, _ := im.quotas.get(quotaKey{e, key})
	return r
}

// Quotas yields all quotas, sorted by entity and key.
func (im *Image) Quotas() iter.Seq[*QuotaRecord] { return im.quotas.all() }

// QuotaCount counts the quotas.
func (im *Image) QuotaCount() int { return im.quotas.count }

func (e *Edit) setQuota(r *QuotaRecord) error {
	entity, reason := NewQuotaEntity(r.Entity)
	reason = cmp.Or(reason, BadQuota(entity, r.QuotaValue))
	if reason != "" {
		return errors.New(reason)
	}
	if r.Remove {
		e.im.quotas.remove(e.token, quotaKey{entity, r.Key})
	} else {
		e.im.quotas.put(e.token, quotaKey{entity, r.Key}, r)
	}
	return nil
}

func (*QuotaRecord) apiKey() int16  { return keyQuota }
func (*QuotaRecord) version() int16 { return 0 }

func (q *QuotaRecord) encode(w *wire.Writer, _ int16) {
	w.CompactArray(len(q.Entity))
	for _, c := range q.Entity {
		w.CompactString(c.Type)
		w.CompactNullableString(c.Name, c.Default)
		w.Tags()
	}
	w.CompactString(q.Key)
	w.Int64(int64(q.Bits))
	w.Bool(q.Remove)
	w.Tags()
}

func (q *QuotaRecord) decode(r *wire.Reader, _ int16) {
	q.Entity = make([]event.QuotaComponent, r.CompactArray(3))
	for i := range q.Entity {
		c := &q.Entity[i]
		c.Type = r.CompactString()
		c.Name, c.Default = r.CompactNullableString()
		r.SkipTags()
	}
	q.Key, q.Bits, q.Remove = r.CompactString(), uint64(r.Int64()), r.Bool()
	r.SkipTags()
}
