package acl

import (
	"slices"
	"strings"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/mutant"
)

// needsAlter reports whether a change of a mirror needs Alter on the cluster, besides AlterConfigs. A client that sets
// the source of a mirror that copies users or ACLs can grant any permission, and a failback discards records.
func (a access) needsAlter(change *event.ConfigAlteration) bool {
	if mutant.Enabled(mutant.MirrorNeedsNoAlter) {
		return false
	}
	m, _ := a.image.Mirror(change.Name)
	return m.Copies() || slices.ContainsFunc(change.Ops, func(op event.ConfigOp) bool {
		privileged := op.Key == metadata.MirrorCopy || op.Key == metadata.MirrorRegistry ||
			strings.HasPrefix(op.Key, metadata.MirrorTopicPrefix)
		return privileged && op.Op != event.ConfigDelete
	})
}
