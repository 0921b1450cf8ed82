package metadata

import (
	"cmp"
	"encoding/hex"
	"fmt"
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
	MirrorState         = "state" // deleting it deletes the mirror

	// The controller sets these two. A request that sets the revision fails unless that is the current value.
	MirrorID       = "id"
	MirrorRevision = "revision"

	// The mirror's coordinator sets these, which does not change the revision. The lists have one entry per line.
	MirrorStatusPrefix = "status."
	MirrorChecked      = MirrorStatusPrefix + "revision"
	MirrorProblems     = MirrorStatusPrefix + "problems"
	MirrorNotes        = MirrorStatusPrefix + "notes"
	MirrorWaiting      = MirrorStatusPrefix + "waiting"
	MirrorCopied       = MirrorStatusPrefix + "copied"
	MirrorCluster      = MirrorStatusPrefix + "cluster" // see Mirror.SourceCluster
	mirrorOwnedPrefix  = MirrorStatusPrefix + "owned."  // see MirrorOwnedConfigs

	// MirrorTopicPrefix and a topic name form a key that DescribeConfigs adds for each topic of the mirror. The value
	// is the topic's ID, a space and its partition count. Deleting the key promotes that topic alone, by force.
	// Setting it to a Failback makes an existing topic part of the mirror.
	MirrorTopicPrefix = "topic."
)

// Values of MirrorState.
const (
	MirrorRunning   = "running"
	MirrorPaused    = "paused"
	MirrorPromoting = "promoting" // running, until the target has everything
	MirrorPromoted  = "promoted"  // final
	// MirrorRestoring is the state of a mirror without a source, whose topics a client fills from a backup (ADR 0081).
	MirrorRestoring = "restoring"
)

// Elements of MirrorCopy.
const (
	CopyUsers  = "users"
	CopyACLs   = "acls"
	CopyQuotas = "quotas"
)

// MaxMirrorOwned limits the bytes of event.MirrorCopied.Owned, which is stored in mirrorOwnedParts configs.
const (
	MaxMirrorOwned   = mirrorOwnedParts * MaxMirrorValue
	mirrorOwnedParts = 4
)

// MirrorOwnedConfigs returns the configs that store event.MirrorCopied.Owned.
func MirrorOwnedConfigs(owned string) (configs []event.ConfigEntry) {
	for i := range mirrorOwnedParts {
		n := min(len(owned), MaxMirrorValue)
		configs = append(configs, event.ConfigEntry{Key: mirrorOwnedPrefix + strconv.Itoa(i), Value: owned[:n]})
		owned = owned[n:]
	}
	return configs
}

// MirrorOwned reverses MirrorOwnedConfigs for the named mirror.
func (im *Image) MirrorOwned(name string) (owned string) {
	for _, entry := range im.Configs(event.ResourceMirror, name) {
		if strings.HasPrefix(entry.Key, mirrorOwnedPrefix) {
			owned += entry.Value
		}
	}
	return owned
}

// MaxMirrors limits the mirrors of a cluster, and MaxMirrorValue the bytes of each of their configs.
const (
	MaxMirrors     = 100
	MaxMirrorValue = 1<<15 - 1
)

// MirrorConfigs returns the configs of a mirror.
func MirrorConfigs() []ConfigDef {
	const text, secret, number = event.ConfigTypeString, event.ConfigTypePassword, event.ConfigTypeLong
	defs := []ConfigDef{
		{Name: MirrorServers, Type: event.ConfigTypeList},
		{Name: MirrorProtocol, Type: text, Rule: oneOf("PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL")},
		{Name: MirrorMechanism, Type: text, Rule: oneOf("PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512", "OAUTHBEARER")},
		{Name: MirrorUser, Type: secret}, {Name: MirrorPassword, Type: secret}, {Name: MirrorToken, Type: secret},
		{Name: MirrorTokenEndpoint, Type: secret}, {Name: MirrorScope, Type: text},
		{Name: MirrorRoots, Type: secret}, {Name: MirrorChain, Type: secret}, {Name: MirrorKey, Type: secret},
		{Name: MirrorHostnameCheck, Type: text, Rule: oneOf("https", "none")},
		{Name: MirrorTopics, Type: text}, {Name: MirrorExclude, Type: text}, {Name: MirrorGroups, Type: text},
		{Name: MirrorSkipDeleted, Type: text}, {Name: MirrorExcludeGroups, Type: text},
		{Name: MirrorSkipCompacted, Type: text},
		{Name: MirrorRate, Type: number, Rule: between(0, 1<<40)},
		{Name: MirrorReplicas, Type: number, Rule: between(1, 1<<15-1)},
		{Name: MirrorRefresh, Type: number, Rule: between(100, hourMs)},
		{Name: MirrorQuietPeriod, Type: number, Rule: between(1000, hourMs)},
		{
			Name: MirrorState, Type: text,
			Rule: oneOf(MirrorRunning, MirrorPaused, MirrorPromoting, MirrorPromoted, MirrorRestoring),
		},
		{Name: MirrorID, Type: number}, {Name: MirrorRevision, Type: number}, {Name: MirrorChecked, Type: number},
		{Name: MirrorProblems, Type: text}, {Name: MirrorNotes, Type: text}, {Name: MirrorWaiting, Type: text},
		{Name: MirrorCopy, Type: text}, {Name: MirrorLocal, Type: text}, {Name: MirrorCopied, Type: text},
		{Name: MirrorRegistry, Type: text}, {Name: MirrorRegistryUser, Type: secret}, {Name: MirrorCluster, Type: text},
	}
	for _, part := range MirrorOwnedConfigs("") {
		defs = append(defs, ConfigDef{Name: part.Key, Type: text})
	}
	return defs
}

// IsMirrorSecret reports whether the value of a mirror config must never be shown.
func IsMirrorSecret(key string) bool {
	d := findConfig(MirrorConfigs(), key)
	return d != nil && d.Type == event.ConfigTypePassword
}

// ParseMirrorConfig returns the canonical value of a mirror config, or an error message, which quotes no secret.
func ParseMirrorConfig(key, text string) (value, reason string) {
	switch d := findConfig(MirrorConfigs(), key); {
	case d == nil:
		return "", unknownConfigMessage(MirrorConfigs(), "mirror", key)
	case len(text) > MaxMirrorValue:
		return "", fmt.Sprintf("Invalid value for configuration %s: it is longer than %d bytes.", key, MaxMirrorValue)
	case d.Type == event.ConfigTypePassword, d.Type == event.ConfigTypeString && d.Rule.OneOf == nil:
		return text, ""
	default:
		return d.Parse(text)
	}
}

// Mirror is the definition of a mirror.
type Mirror struct {
	Name     string
	ID       int64 // tells it from earlier mirrors with that name
	Revision int64 // increases with each change of the fields below, and is at least ID
	State    string
	Source   event.MirrorSource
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

	// SourceCluster is the ID of the only cluster that the mirror copies from, or "" until its coordinator has reached
	// the source. Setting it does not change the revision.
	SourceCluster string
}

// Copies reports whether m copies users, ACLs, quotas or the schemas of a registry.
func (m *Mirror) Copies() bool { return len(m.Copy) > 0 || m.Source.Registry != "" }

// CopyRequest returns the request that copies those, without its Owned.
func (m *Mirror) CopyRequest() *event.MirrorCopy {
	return &event.MirrorCopy{
		Users: slices.Contains(m.Copy, CopyUsers), ACLs: slices.Contains(m.Copy, CopyACLs),
		Quotas: slices.Contains(m.Copy, CopyQuotas), Local: m.Local, Cluster: m.SourceCluster,
	}
}

// DefaultQuietPeriod is the default of Mirror.QuietPeriod.
const DefaultQuietPeriod = 3 * event.Second

// Mirror returns the named mirror, and whether it exists.
func (im *Image) Mirror(name string) (Mirror, bool) {
	set := im.Configs(event.ResourceMirror, name)
	return NewMirror(name, set), len(set) > 0
}

// NewMirror returns the mirror that has the given configs, which are sorted by key.
func NewMirror(name string, set []event.ConfigEntry) Mirror {
	text := func(key string) string { v, _ := valueOf(set, key); return v }
	number := func(key string) int64 { n, _ := strconv.ParseInt(text(key), 10, 64); return n } // 0 if it is not set
	groups, limited := valueOf(set, MirrorGroups)
	if !limited {
		groups = ".*"
	}
	return Mirror{
		Name: name, ID: number(MirrorID), Revision: number(MirrorRevision), State: text(MirrorState),
		Source: event.MirrorSource{
			Servers: text(MirrorServers), Protocol: cmp.Or(text(MirrorProtocol), "PLAINTEXT"),
			Mechanism: cmp.Or(text(MirrorMechanism), "SCRAM-SHA-512"), User: text(MirrorUser),
			Password: text(MirrorPassword), Token: text(MirrorToken), Roots: text(MirrorRoots),
			Chain: text(MirrorChain), Key: text(MirrorKey), SkipHostnameValidation: text(MirrorHostnameCheck) == "none",
			TokenEndpoint: text(MirrorTokenEndpoint), Scope: text(MirrorScope),
			Registry: text(MirrorRegistry), RegistryUser: text(MirrorRegistryUser),
		},
		Topics: text(MirrorTopics), Exclude: text(MirrorExclude), Groups: groups, Rate: number(MirrorRate),
		ExcludeGroups: text(MirrorExcludeGroups), SkipDeleted: text(MirrorSkipDeleted),
		SkipCompacted: text(MirrorSkipCompacted), Local: text(MirrorLocal), SourceCluster: text(MirrorCluster),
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

// OriginConfig is the topic config that holds an Origin. Only a mirror can set it, when it creates the topic or
// the topic fails back.
const OriginConfig = "mirror.origin"

// PromotedOriginConfig is the name under which DescribeConfigs returns the Origin of a promoted topic, if the request
// names it.
const PromotedOriginConfig = "mirror.promoted.origin"

// Origin records which source topic a mirror has created a topic for.
type Origin struct {
	Mirror    string
	MirrorID  int64      // 0 if the topic has been promoted on its own
	Topic     event.UUID // the ID of the source topic
	CreatedMs int64      // Unix milliseconds
	Clusters  []string   // IDs of the clusters that the records pass through, ending with the source
}

// String returns the value of OriginConfig.
func (o Origin) String() string {
	return fmt.Sprintf("%s %d %s %d %s", o.Mirror, o.MirrorID, o.Topic, o.CreatedMs, strings.Join(o.Clusters, ","))
}

// ParseOrigin reverses Origin.String.
func ParseOrigin(text string) (o Origin, ok bool) {
	f := strings.SplitN(text, " ", 5)
	if len(f) < 5 || len(f[2]) != 2*len(o.Topic) {
		return o, false
	}
	var errs [3]error
	o.Mirror, o.Clusters = f[0], strings.Split(f[4], ",")
	o.MirrorID, errs[0] = strconv.ParseInt(f[1], 10, 64)
	_, errs[1] = hex.Decode(o.Topic[:], []byte(f[2]))
	o.CreatedMs, errs[2] = strconv.ParseInt(f[3], 10, 64)
	return o, errs == [3]error{}
}

// Origin returns the origin of a topic, and whether its mirror still writes it.
func (im *Image) Origin(topic string) (Origin, event.MirrorRole) {
	text, found := valueOf(im.Configs(event.ResourceTopic, topic), OriginConfig)
	if !found {
		return Origin{}, event.NotMirrored
	}
	o, _ := ParseOrigin(text) // the controller has validated it
	if im.IsActive(o) {
		return o, event.Mirrored
	}
	return o, event.Promoted
}

// IsActive reports whether the mirror of o exists and has not been promoted.
func (im *Image) IsActive(o Origin) bool {
	set := im.Configs(event.ResourceMirror, o.Mirror)
	id, _ := valueOf(set, MirrorID)
	state, _ := valueOf(set, MirrorState)
	return id == strconv.FormatInt(o.MirrorID, 10) && state != MirrorPromoted
}

// IsMirrored reports whether a topic is read-only because a mirror writes it.
func (im *Image) IsMirrored(topic string) bool {
	_, role := im.Origin(topic)
	return role == event.Mirrored
}

// TopicsOf returns the topics that m has created, in name order.
func (im *Image) TopicsOf(m *Mirror) (topics []*Topic) {
	for t := range im.Topics() {
		if o, _ := im.Origin(t.Name); o.Mirror == m.Name && o.MirrorID == m.ID {
			topics = append(topics, t)
		}
	}
	return topics
}

// DescribeMirror returns the configs that are set for m, without the values of secrets, and its topics.
func (im *Image) DescribeMirror(m *Mirror, keys []string, all bool) (out []event.Config) {
	table := MirrorConfigs()
	for _, entry := range im.Configs(event.ResourceMirror, m.Name) {
		if strings.HasPrefix(entry.Key, mirrorOwnedPrefix) { // large, and of no use to clients
			continue
		}
		c := event.Config{Key: entry.Key, Type: event.ConfigTypePassword}
		if d := findConfig(table, entry.Key); d != nil && d.Type != event.ConfigTypePassword {
			c.Type, c.Value = d.Type, entry.Value
		}
		out = append(out, c)
	}
	for _, t := range im.TopicsOf(m) {
		out = append(out, event.Config{
			Key: MirrorTopicPrefix + t.Name, Value: fmt.Sprint(t.ID.String(), " ", t.Count()), ReadOnly: true,
			Type: event.ConfigTypeString,
		})
	}
	return slices.DeleteFunc(out, func(c event.Config) bool { return !all && !slices.Contains(keys, c.Key) })
}

// touchMirrored marks the partitions of every topic that has an origin as changed.
func (e *Edit) touchMirrored() {
	for t := range e.im.StoredTopics() {
		if _, found := valueOf(e.im.Configs(event.ResourceTopic, t.Name), OriginConfig); found {
			e.touch(t)
		}
	}
}
