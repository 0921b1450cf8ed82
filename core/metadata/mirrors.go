package metadata

import (
	"cmp"
	"fmt"
	"iter"
	"slices"
	"strconv"
	"strings"

	"github.com/highwater-log/highwater/core/event"
)

// Configs of a mirror. Connection settings have the names of Kafka's client configs.
const (
	MirrorServers       = "bootstrap.servers"
	MirrorProtocol      = "security.protocol"
	MirrorMechanism     = "sasl.mechanism"
	MirrorUser          = "sasl.username"
	MirrorPassword      = "sasl.password"
	MirrorToken         = "sasl.oauthbearer.token"
	MirrorTokenEndpoint = "sasl.oauthbearer.token.endpoint.url"
	MirrorScope         = "sasl.oauthbearer.scope"
	MirrorExtensions    = "sasl.oauthbearer.extensions"
	MirrorRoots         = "ssl.truststore.certificates"
	MirrorChain         = "ssl.keystore.certificate.chain"
	MirrorKey           = "ssl.keystore.key"
	MirrorHostnameCheck = "ssl.endpoint.identification.algorithm"
	MirrorTopics        = "topics"
	MirrorExclude       = "topics.exclude"
	MirrorSkipDeleted   = "topics.skip.deleted"
	MirrorSkipCompacted = "topics.skip.compacted"
	MirrorGroups        = "groups"
	MirrorExcludeGroups = "groups.exclude"
	MirrorRate          = "max.bytes.per.second"
	MirrorReplicas      = "replication.factor"
	MirrorRefresh       = "refresh.interval.ms"
	MirrorQuietPeriod   = "promotion.quiet.period.ms"
	MirrorCopy          = "copy" // a list of CopyUsers, CopyACLs and CopyQuotas
	MirrorLocal         = "principals.local"
	MirrorRegistry      = "schema.registry.url"
	MirrorRegistryUser  = "basic.auth.user.info"
)

// States of a mirror.
const (
	MirrorRunning   = "running"
	MirrorPaused    = "paused"
	MirrorPromoting = "promoting" // running, until the target has everything
	MirrorPromoted  = "promoted"  // final
	// MirrorRestoring is the state of a mirror without a source, whose topics a client fills from a backup.
	MirrorRestoring = "restoring"
)

// Elements of MirrorCopy.
const (
	CopyUsers  = "users"
	CopyACLs   = "acls"
	CopyQuotas = "quotas"
)

// Limits on mirrors.
const (
	MaxMirrors     = 100
	MaxMirrorValue = 1<<15 - 1 // bytes of a config
	MaxMirrorOwned = 640 << 10 // bytes of event.MirrorCopied.Owned
)

// MirrorConfigs returns the configs of a mirror.
func MirrorConfigs() []ConfigDef {
	const text, secret, number = event.ConfigTypeString, event.ConfigTypePassword, event.ConfigTypeLong
	return []ConfigDef{
		{Name: MirrorServers, Type: event.ConfigTypeList},
		{Name: MirrorProtocol, Type: text, Rule: oneOf("PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL")},
		{Name: MirrorMechanism, Type: text, Rule: oneOf("PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512", "OAUTHBEARER")},
		{Name: MirrorUser, Type: secret}, {Name: MirrorPassword, Type: secret}, {Name: MirrorToken, Type: secret},
		{Name: MirrorTokenEndpoint, Type: secret}, {Name: MirrorScope, Type: text},
		{Name: MirrorExtensions, Type: text},
		{Name: MirrorRoots, Type: secret}, {Name: MirrorChain, Type: secret}, {Name: MirrorKey, Type: secret},
		{Name: MirrorHostnameCheck, Type: text, Rule: oneOf("https", "none")},
		{Name: MirrorTopics, Type: text}, {Name: MirrorExclude, Type: text}, {Name: MirrorGroups, Type: text},
		{Name: MirrorSkipDeleted, Type: text}, {Name: MirrorExcludeGroups, Type: text},
		{Name: MirrorSkipCompacted, Type: text},
		{Name: MirrorRate, Type: number, Rule: between(0, 1<<40)},
		{Name: MirrorReplicas, Type: number, Rule: between(1, 1<<15-1)},
		{Name: MirrorRefresh, Type: number, Rule: between(100, hourMs)},
		{Name: MirrorQuietPeriod, Type: number, Rule: between(1000, hourMs)},
		{Name: MirrorCopy, Type: text}, {Name: MirrorLocal, Type: text},
		{Name: MirrorRegistry, Type: text}, {Name: MirrorRegistryUser, Type: secret},
	}
}

// IsMirrorSecret reports whether the value of a mirror config must never be shown. An unknown key may hold a secret.
func IsMirrorSecret(key string) bool {
	d := findConfig(MirrorConfigs(), key)
	return d == nil || d.Type == event.ConfigTypePassword
}

// WithoutSecrets returns a copy of d in which the configs that hold secrets are Null.
func WithoutSecrets(d event.MirrorDefinition) event.MirrorDefinition {
	d.Configs = slices.Clone(d.Configs)
	for i, entry := range d.Configs {
		if IsMirrorSecret(entry.Key) {
			d.Configs[i] = event.ConfigEntry{Key: entry.Key, Null: true}
		}
	}
	return d
}

// ParseMirrorConfig returns the canonical value of a mirror config, or an error message, which quotes no secret.
func ParseMirrorConfig(entry event.ConfigEntry) (value, reason string) {
	key, text := entry.Key, entry.Value
	switch d := findConfig(MirrorConfigs(), key); {
	case d == nil:
		return "", unknownConfigMessage(MirrorConfigs(), "mirror", key)
	case entry.Null:
		return "", ""
	case len(text) > MaxMirrorValue:
		return "", fmt.Sprintf("Invalid value for configuration %s: it is longer than %d bytes.", key, MaxMirrorValue)
	case d.Type == event.ConfigTypePassword, d.Type == event.ConfigTypeString && d.Rule.OneOf == nil:
		return text, ""
	default:
		return d.Parse(text)
	}
}

// Mirror is a mirror with its parsed configs. Its slices must not be modified.
type Mirror struct {
	Name string
	event.MirrorDefinition
	Status event.MirrorStatus
	Owned  string // see event.MirrorCopied

	Source event.MirrorSource
	// Regular expressions for whole names. An empty one matches nothing.
	Topics, Exclude, Groups, ExcludeGroups string
	// SkipDeleted is the same for the topics whose copies continue after records that the source has deleted.
	SkipDeleted string
	// SkipCompacted is the same for those that continue although compaction may have removed tombstones.
	SkipCompacted string
	// Local is the same for the principals whose users, ACLs and quotas are not copied.
	Local string
	Copy  []string // see MirrorCopy

	Rate     int64 // bytes per second; 0 for no limit
	Replicas int16 // of new topics; -1 for the cluster's default
	Refresh  event.Time
	// QuietPeriod is how long the source must stay unchanged before a promotion. A mirror cannot stop the source's
	// clients, so this is its evidence that the operator has.
	QuietPeriod event.Time
}

// Copies reports whether m copies users, ACLs, quotas or the schemas of a registry.
func (m *Mirror) Copies() bool { return len(m.Copy) > 0 || m.Source.Registry != "" }

// CopyRequest returns the request that copies those.
func (m *Mirror) CopyRequest() *event.MirrorCopy {
	return &event.MirrorCopy{
		Users: slices.Contains(m.Copy, CopyUsers), ACLs: slices.Contains(m.Copy, CopyACLs),
		Quotas: slices.Contains(m.Copy, CopyQuotas), Local: m.Local, Cluster: m.Status.SourceCluster, Owned: m.Owned,
	}
}

// DefaultQuietPeriod is the default of Mirror.QuietPeriod.
const DefaultQuietPeriod = 3 * event.Second

// Mirror returns the named mirror, and whether it exists.
func (im *Image) Mirror(name string) (Mirror, bool) {
	if m, found := im.mirrors.get(name); found {
		return *m, true
	}
	return Mirror{Name: name}, false
}

// Mirrors yields the mirrors in name order. The caller must not modify them.
func (im *Image) Mirrors() iter.Seq[*Mirror] { return im.mirrors.all() }

// MirrorCount returns the number of mirrors.
func (im *Image) MirrorCount() int { return im.mirrors.count }

// NewMirror returns the mirror that has the given definition, and no status.
func NewMirror(name string, d event.MirrorDefinition) Mirror {
	set := d.Configs
	text := func(key string) string { v, _ := valueOf(set, key); return v }
	number := func(key string) int64 { n, _ := strconv.ParseInt(text(key), 10, 64); return n } // 0 if it is not set
	groups, limited := valueOf(set, MirrorGroups)
	if !limited {
		groups = ".*"
	}
	return Mirror{
		Name: name, MirrorDefinition: d,
		Source: event.MirrorSource{
			Servers: text(MirrorServers), Protocol: cmp.Or(text(MirrorProtocol), "PLAINTEXT"),
			Mechanism: cmp.Or(text(MirrorMechanism), "SCRAM-SHA-512"), User: text(MirrorUser),
			Password: text(MirrorPassword), Token: text(MirrorToken), Roots: text(MirrorRoots),
			Chain: text(MirrorChain), Key: text(MirrorKey), SkipHostnameValidation: text(MirrorHostnameCheck) == "none",
			TokenEndpoint: text(MirrorTokenEndpoint), Scope: text(MirrorScope), Extensions: text(MirrorExtensions),
			Registry: text(MirrorRegistry), RegistryUser: text(MirrorRegistryUser),
		},
		Topics: text(MirrorTopics), Exclude: text(MirrorExclude), Groups: groups, Rate: number(MirrorRate),
		ExcludeGroups: text(MirrorExcludeGroups), SkipDeleted: text(MirrorSkipDeleted),
		SkipCompacted: text(MirrorSkipCompacted), Local: text(MirrorLocal),
		Copy:        strings.FieldsFunc(text(MirrorCopy), func(r rune) bool { return r == ',' }),
		QuietPeriod: cmp.Or(event.Time(number(MirrorQuietPeriod))*event.Millisecond, DefaultQuietPeriod),
		Replicas:    int16(cmp.Or(number(MirrorReplicas), -1)),
		Refresh:     event.Time(cmp.Or(number(MirrorRefresh), 5000)) * event.Millisecond,
	}
}

// MirrorGroupPrefix and a mirror's name form the ID of the group that stores the mirror's checkpoints.
const MirrorGroupPrefix = "__mirror."

// mirrorMemberPrefix starts the member ID of a mirror's offset commits.
const mirrorMemberPrefix = "__mirror "

// MemberID returns the member ID with which this revision of m commits offsets.
func (m *Mirror) MemberID() string {
	return mirrorMemberPrefix + m.Name + " " + strconv.FormatInt(m.Revision, 10)
}

// MirrorOfMember returns the name of the mirror in a member ID, if that has the form of Mirror.MemberID.
func MirrorOfMember(id string) (name string, ok bool) {
	id, ok = strings.CutPrefix(id, mirrorMemberPrefix)
	name, _, _ = strings.Cut(id, " ")
	return name, ok
}

// OriginConfig is the read-only config with which DescribeConfigs shows Kafka's tools that a mirror writes a topic. Its
// value is the mirror's name. It is not stored, and cannot be set.
const OriginConfig = "mirror.origin"

// Origin returns the origin of a topic, which may be in the trash, and whether its mirror still writes it.
func (im *Image) Origin(topic string) (event.Origin, event.MirrorRole) {
	switch t := cmp.Or(im.TopicNamed(topic), im.DeletedTopic(topic)); {
	case t == nil || t.origin == nil:
		return event.Origin{}, event.NotMirrored
	case im.IsActive(*t.origin):
		return *t.origin, event.Mirrored
	default:
		return *t.origin, event.Promoted
	}
}

// IsActive reports whether the mirror of o exists and has not been promoted.
func (im *Image) IsActive(o event.Origin) bool {
	m, found := im.mirrors.get(o.Mirror)
	return found && m.ID == o.MirrorID && m.State != MirrorPromoted
}

// IsMirrored reports whether a topic is read-only because a mirror writes it.
func (im *Image) IsMirrored(topic string) bool {
	if im.mirrors.count == 0 { // This spares most clusters a lookup for each produced batch.
		return false
	}
	_, role := im.Origin(topic)
	return role == event.Mirrored
}

// TopicsOf returns the topics that m has created, in name order.
func (im *Image) TopicsOf(m *Mirror) (topics []*Topic) {
	for t := range im.Topics() {
		if o := t.origin; o != nil && o.Mirror == m.Name && o.MirrorID == m.ID {
			topics = append(topics, t)
		}
	}
	return topics
}
