package clusterfile

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// Format returns f, apart from its rules, as the text of a cluster file, after the given comments.
// The same cluster always gives the same text, with one line for each node, config and partition.
func (f *File) Format(comments ...string) string {
	var b strings.Builder
	for _, comment := range comments {
		b.WriteString("# " + strings.Join(strings.Fields(comment), " ") + "\n")
	}
	if len(f.Incomplete) > 0 {
		b.WriteString("incomplete: # No sweep passes until you add what is listed here, and remove the list.\n")
	}
	for _, missing := range f.Incomplete {
		b.WriteString("  - " + quote(missing) + "\n")
	}
	if f.Origin != "" {
		b.WriteString("origin: " + f.Origin + "\n")
	}
	for i, n := range f.Nodes {
		if i == 0 {
			b.WriteString("brokers:\n")
		} else if i == len(f.Brokers()) {
			b.WriteString("controllers:\n")
		}
		b.WriteString("  - " + n.format() + "\n")
	}
	if voters := f.Voters(); len(voters) > 0 {
		b.WriteString("voters: " + formatIDs(voters) + "\n")
	}
	b.WriteString(formatConfigs("", "configs", f.Configs) + formatConfigs("", "dynamic_configs", f.Dynamic))
	b.WriteString("topics:\n")
	for _, t := range f.Topics {
		b.WriteString("  " + quote(t.Name) + ":\n" + formatConfigs("    ", "configs", t.Configs))
		if t.Placement != nil {
			b.WriteString("    placement:\n")
		} else {
			fmt.Fprintf(&b, "    partitions: %d\n", t.Partitions)
		}
		if t.Replicas > 0 {
			fmt.Fprintf(&b, "    replicas: %d\n", t.Replicas)
		}
		for _, replicas := range t.Placement {
			b.WriteString("      - " + formatIDs(replicas) + "\n")
		}
	}
	return b.String()
}

func (n *Node) format() string {
	fields := []string{fmt.Sprintf("id: %d", n.ID)}
	if n.Rack != "" {
		fields = append(fields, "rack: "+quote(n.Rack))
	}
	if n.Disks > 0 {
		fields = append(fields, fmt.Sprintf("disks: %d", n.Disks))
	}
	if len(n.Configs) > 0 {
		fields = append(fields, "configs: {"+strings.Join(formatEntries(n.Configs), ", ")+"}")
	}
	if len(n.Dynamic) > 0 {
		fields = append(fields, "dynamic_configs: {"+strings.Join(formatEntries(n.Dynamic), ", ")+"}")
	}
	return "{" + strings.Join(fields, ", ") + "}"
}

func formatConfigs(indent, key string, configs map[string]string) string {
	if len(configs) == 0 {
		return ""
	}
	return indent + strings.Join(append([]string{key + ":"}, formatEntries(configs)...), "\n  "+indent) + "\n"
}

func formatEntries(configs map[string]string) (entries []string) {
	for _, key := range slices.Sorted(maps.Keys(configs)) {
		entries = append(entries, quote(key)+": "+quote(configs[key]))
	}
	return entries
}

func formatIDs(ids []int32) string { return strings.ReplaceAll(fmt.Sprint(ids), " ", ", ") }

var plainScalar = regexp.MustCompile(`^-?\w[\w.-]*$`)

// quote returns text as a YAML scalar. YAML's double-quoted style has all the escapes of Go.
func quote(text string) string {
	if plainScalar.MatchString(text) && !strings.EqualFold(text, "null") {
		return text
	}
	return strconv.Quote(text)
}
