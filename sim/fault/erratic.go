package fault

import (
	"cmp"
	"math"
)

// Erratic is the role of a client that takes part in groups, transactions and share groups, often with outdated
// knowledge, and that sends the administrative requests about them. It is also the name of a profile.
const Erratic = "erratic"

// ErraticLimits configures the brokers of a run with erratic clients. Zero keeps a default, which no run reaches.
type ErraticLimits struct {
	OffsetsRetentionMs int64 `json:"offsets_retention_ms,omitempty"`
	IDExpirationMs     int64 `json:"id_expiration_ms,omitempty"` // transactional.id.expiration.ms
	FirstEpoch         int16 `json:"first_epoch,omitempty"`      // of a new transactional ID
	AllowEveryone      bool  `json:"allow_everyone,omitempty"`   // allow.everyone.if.no.acl.found
	// Varied is set if the clients also change their subscriptions, protocols, timeouts and group configs, and send
	// invalid values.
	Varied     bool `json:"varied,omitempty"`
	MaxMembers int  `json:"max_members,omitempty"` // of a classic group, a KIP-848 group and a share group
	// LosesResponses is set if the clients often miss the very response that gives them a new epoch.
	LosesResponses bool `json:"loses_responses,omitempty"`
}

// weekMs is the default of offsets.retention.minutes and of transactional.id.expiration.ms.
const weekMs = 7 * 86_400_000

// OffsetsRetention returns how long committed offsets are kept, in milliseconds.
func (h *Header) OffsetsRetention() int64 {
	if h.Erratic == nil {
		return weekMs
	}
	return cmp.Or(h.Erratic.OffsetsRetentionMs, weekMs)
}

// TransactionalIDExpiration returns how long an idle transactional ID is kept, in milliseconds.
func (h *Header) TransactionalIDExpiration() int64 {
	if h.Erratic == nil {
		return weekMs
	}
	return cmp.Or(h.Erratic.IDExpirationMs, weekMs)
}

// ShareSession returns the session timeout of the members of share groups, in milliseconds.
func (h *Header) ShareSession() int32 {
	switch {
	case h.Share != nil:
		return 2000
	case h.Erratic == nil && h.Outage != nil && h.Outage.Share: // only canaries, which send no periodic heartbeats
		return 60_000
	}
	return h.GroupSession()
}

// ShareDeliveries returns the delivery limit of share groups.
func (h *Header) ShareDeliveries() int {
	if h.Share == nil {
		return 3
	}
	return h.Share.Deliveries
}

// UsesCoordinators reports whether the run has clients of groups, transactions or share groups.
func (h *Header) UsesCoordinators() bool {
	return h.Groups || h.Transactions != nil || h.Share != nil || h.Erratic != nil || h.Aged != nil
}

// MaxMembers returns the limit on the members of a group that is not a streams group.
func (h *Header) MaxMembers() int {
	if h.Erratic == nil || h.Erratic.MaxMembers == 0 || h.Outage != nil || h.Budgets != nil || h.Healing != nil {
		return math.MaxInt32 // The canaries of those three features rely on joining their groups.
	}
	return h.Erratic.MaxMembers
}
