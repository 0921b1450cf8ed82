package metadata

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/highwater-log/highwater/core/event"
)

// CordonedDirs names the broker config that lists the data directories that get no new replicas (KIP-1066).
const CordonedDirs = "cordoned.log.dirs"

// allDirs is the value of CordonedDirs that stands for every directory.
const allDirs = "*"

// CheckCordoned returns why a canonical value of CordonedDirs does not fit the directories with these paths, or "".
func CheckCordoned(value string, paths []string) string {
	if value == "" || value == allDirs {
		return ""
	}
	for entry := range strings.SplitSeq(value, ",") {
		if entry == allDirs {
			return fmt.Sprintf("%s cannot list directories together with *.", CordonedDirs)
		}
		if !slices.Contains(paths, entry) {
			return fmt.Sprintf("%s lists %s, which is not one of the broker's directories: %s.",
				CordonedDirs, entry, strings.Join(paths, ", "))
		}
	}
	return ""
}

// Cordoned returns the effective value of CordonedDirs for b.
func (im *Image) Cordoned(b *Broker) string {
	value, dynamic := valueOf(im.Configs(event.ResourceBroker, strconv.Itoa(int(b.Node))), CordonedDirs)
	if !dynamic && b.Layout != nil {
		return b.Layout.Cordoned
	}
	return value
}

// IsDirCordoned reports whether the directory of node with the given path is cordoned.
func (im *Image) IsDirCordoned(node event.NodeID, path string) bool {
	b := im.Broker(node)
	if b == nil {
		return false
	}
	value := im.Cordoned(b)
	return value == allDirs || value != "" && slices.Contains(strings.Split(value, ","), path)
}

// IsRemoved reports whether node is unregistered and still has a cordon. Its certificate then gives no access, until an
// operator lifts the cordon.
func (im *Image) IsRemoved(node event.NodeID) bool {
	return im.Broker(node) == nil && im.Override(event.ResourceBroker, strconv.Itoa(int(node)), CordonedDirs) != ""
}

// RemovalRecord returns the record after which an unregistered node IsRemoved.
func RemovalRecord(node event.NodeID) Record {
	return &ConfigRecord{Type: event.ResourceBroker, Name: strconv.Itoa(int(node)), Key: CordonedDirs, Value: allDirs}
}

// OpenShards returns the shards of b that are not in a cordoned directory. b must have a Layout.
func (im *Image) OpenShards(b *Broker) (shards []int) {
	for _, d := range b.Layout.Dirs {
		if !im.IsDirCordoned(b.Node, d.Path) {
			shards = append(shards, d.Shards...)
		}
	}
	return shards
}

// IsCordoned reports whether all directories of node are cordoned, so that it must get no new replica. It keeps those
// that it has.
func (im *Image) IsCordoned(node event.NodeID) bool {
	b := im.Broker(node)
	if b == nil {
		return false
	}
	value := im.Cordoned(b)
	return value == allDirs || value != "" && b.Layout != nil && len(im.OpenShards(b)) == 0
}
