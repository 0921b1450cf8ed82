package clusterfile

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

// Format returns r as the text of a file, after the given comments. The same resources always give the same text.
func (r *Resources) Format(comments ...string) string {
	var b strings.Builder
	section := func(key string, isSet bool, none string, lines []string) {
		if isSet && len(lines) == 0 {
			b.WriteString(key + ": " + none + "\n")
		} else if isSet {
			b.WriteString(key + ":\n  " + strings.Join(lines, "\n  ") + "\n")
		}
	}
	for _, comment := range comments {
		b.WriteString("# " + strings.Join(strings.Fields(comment), " ") + "\n")
	}
	var missing, topics, quotas []string
	for _, text := range r.Incomplete {
		missing = append(missing, "- "+quote(text))
	}
	for _, t := range r.Topics {
		topics = append(topics, quote(t.Name)+":", fmt.Sprint("  partitions: ", t.Partitions))
		if t.Replicas > 0 {
			topics = append(topics, fmt.Sprint("  replicas: ", t.Replicas))
		}
		if len(t.Configs) > 0 {
			topics = append(topics, "  configs:\n      "+strings.Join(formatEntries(t.Configs), "\n      "))
		}
	}
	for entity, values := range r.Quotas {
		fields := []string{FormatEntity(entity)}
		for _, key := range slices.Sorted(maps.Keys(values)) {
			fields = append(fields, key+": "+strconv.FormatFloat(values[key], 'f', -1, 64))
		}
		quotas = append(quotas, "- {"+strings.Join(fields, ", ")+"}")
	}
	slices.Sort(quotas)
	section("incomplete", len(missing) > 0, "", missing)
	section("dynamic_configs", r.Dynamic != nil, "{}", formatEntries(r.Dynamic))
	section("topics", r.Topics != nil, "{}", topics)
	section("acls", r.ACLs != nil, "[]", formatACLs(r.ACLs))
	section("quotas", r.Quotas != nil, "[]", quotas)
	return b.String()
}

// formatACLs returns a line for each set of ACLs that differ only in their operations.
func formatACLs(acls []event.ACL) (lines []string) {
	sets := map[event.ACL][]event.ACLOperation{}
	for _, a := range acls {
		op := a.Operation
		a.Operation = 0
		sets[a] = append(sets[a], op)
	}
	for a, operations := range sets {
		lines = append(lines, "- {"+FormatACL(a, operations...)+"}")
	}
	slices.Sort(lines)
	return lines
}

// FormatACL returns the fields with which a file gives a, for the given operations.
func FormatACL(a event.ACL, operations ...event.ACLOperation) string {
	var names []string
	for _, op := range slices.Sorted(slices.Values(operations)) {
		names = append(names, operationName(op))
	}
	text := "principal: " + quote(a.Principal)
	if user, ok := strings.CutPrefix(a.Principal, event.UserPrefix); ok && user != "" && !strings.Contains(user, ":") {
		text = "user: " + quote(user)
	}
	if a.Resource == event.ACLCluster {
		text += ", cluster: true"
	} else {
		text += ", " + aclResources[a.Resource] + ": " + quote(a.Name)
	}
	if a.Pattern == event.ACLPrefixed {
		text += ", prefixed: true"
	}
	if a.Host != event.ACLWildcard {
		text += ", host: " + quote(a.Host)
	}
	if a.Permission == event.ACLDeny {
		text += ", deny: true"
	}
	return text + ", operations: [" + strings.Join(names, ", ") + "]"
}

// FormatEntity returns the fields with which a file gives the entity of a quota.
func FormatEntity(e metadata.QuotaEntity) string {
	var fields []string
	for i, name := range []string{e.User, e.ClientID, e.IP} {
		if key := entityKey(quotaEntities[i]); name == metadata.QuotaDefault {
			fields = append(fields, "default_"+key+": true")
		} else if name != "" {
			fields = append(fields, key+": "+quote(name))
		}
	}
	return strings.Join(fields, ", ")
}
