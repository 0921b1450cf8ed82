package clusterstate

import (
	"fmt"
	"slices"
	"strings"

	"github.com/highwater-log/highwater/core/metadata"
)

// Method is a way to copy state or to bring it back.
type Method uint8

// Methods.
const (
	Backup Method = iota
	Restore
	Mirror
	Failback
	Undelete
	methodCount
)

// String returns the name of the command.
func (m Method) String() string {
	return [methodCount]string{"backup", "restore", "mirror", "failback", "undelete"}[m]
}

// Treatment is what a method does with a kind of state. The zero value is no answer.
type Treatment uint8

// Treatments.
const (
	Carried    Treatment = iota + 1
	OnRequest            // carried with a flag
	Reported             // left out, and the command names what exists of it
	Omitted              // left out, because it has no meaning in another cluster or is built again
	Unaffected           // never lost, because the state does not belong to a topic
)

// Answer says how a method treats a kind of state.
type Answer struct {
	Treatment Treatment
	// Detail is the reason for leaving the state out, the flag that requests it, or a limit on what is carried.
	Detail string
}

// Name identifies a kind of state. It is a plural noun phrase for messages.
type Name string

// Kind is one kind of state.
type Kind struct {
	Name Name
	// Storage lists where the state is kept, separated by spaces: metadata/RECORD, config/RESOURCE, group/KEY,
	// txn/KEY and topic/NAME, each with its name in the code, or log or file.
	Storage string
	Answers [methodCount]Answer
}

// Answer returns how a method treats the named kind, or the zero Answer for an unknown name.
func (n Name) Answer(m Method) Answer {
	for _, k := range Kinds() {
		if k.Name == n {
			return k.Answers[m]
		}
	}
	return Answer{}
}

// Report returns the note with which a method says that it leaves out some items of a kind, or nil if there are none.
func (n Name) Report(m Method, items []string) []string {
	if len(items) == 0 {
		return nil
	}
	return []string{fmt.Sprintf("the %s leaves out %s (%s): %s", m, n, List(items), n.Answer(m).Detail)}
}

// List returns the first few items in order, for a message.
func List(items []string) string {
	const most = 8
	text := strings.Join(slices.Sorted(slices.Values(items))[:min(len(items), most)], ", ")
	if len(items) > most {
		text += fmt.Sprintf(" and %d more", len(items)-most)
	}
	return text
}

// Help returns the paragraph of a command's help that lists what m leaves out. It begins with an empty line.
func (m Method) Help() string {
	lines := []string{"\n\nIt leaves out:"}
	for _, k := range Kinds() {
		switch a := k.Answers[m]; a.Treatment {
		case OnRequest:
			lines = append(lines, fmt.Sprintf("%s, except with %s", k.Name, a.Detail))
		case Reported, Omitted:
			lines = append(lines, string(k.Name))
		}
	}
	return strings.Join(lines, "\n  ")
}

// IsTemporary reports whether a topic or broker config belongs to the kind Throttles.
func IsTemporary(key string) bool {
	switch key {
	case metadata.LeaderThrottledReplicas, metadata.FollowerThrottledReplicas, metadata.LeaderThrottledRate,
		metadata.FollowerThrottledRate, metadata.HealingPausedUntil:
		return true
	}
	return false
}

// IsPolicy reports whether a topic config belongs to the kind TopicPolicies: it describes how a cluster keeps the
// records, rather than the records.
func IsPolicy(key string) bool {
	switch key {
	case metadata.MinInsyncReplicas, metadata.UncleanElection, metadata.DeletionProtection:
		return true
	}
	return strings.HasPrefix(key, "remote.") || strings.HasPrefix(key, "local.retention.")
}
