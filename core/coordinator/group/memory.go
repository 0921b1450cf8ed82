package group

// Approximate memory of each object in bytes, with its timers and map entries but without its strings.
const (
	groupBytes     = 1024
	memberBytes    = 768
	pendingBytes   = 512 // with its member ID
	assignedBytes  = 160 // a partition of a KIP-848 group
	taskBytes      = 256 // a task of a streams group in one role, with its place in a target
	reportBytes    = 48  // the offset of a task, as a member has reported it
	topologyFactor = 24  // memory per byte of a topology's record, with its layout
	topicBytes     = 96
	offsetBytes    = 40
	attrsBytes     = 48
	stagedBytes    = 256
)

// recharge updates the group's charge against the memory limit. A group that no longer exists is charged nothing.
func (g *group) recharge() {
	bytes := 0
	if g.exists() {
		bytes = groupBytes + len(g.id) + g.membership.footprint()
		for i := range g.offsets {
			bytes += topicBytes + len(g.offsets[i].name) + g.offsets[i].bytes
		}
	}
	g.runtime.ChargeKey(&g.charged, bytes)
}

// write writes a record of the group, from which the next coordinator also learns the group's owner.
func (g *group) write(key, value []byte) { g.runtime.WriteOwned(&g.charged, key, value) }

// canGrow reports whether the group may take the given further bytes of memory.
func (g *group) canGrow(bytes int) bool { return g.runtime.CanGrow(&g.charged, bytes) }

func (g *classicGroup) footprint() int {
	bytes := g.size + len(g.protocolType) + len(g.members)*memberBytes + len(g.pending)*pendingBytes
	for _, m := range g.members {
		bytes += len(m.assignment)
	}
	return bytes
}

func (g *consumerGroup) footprint() int {
	return g.size + len(g.members)*memberBytes + len(g.owners)*assignedBytes
}

func (g *streamsGroup) footprint() int {
	tasks := max(g.targeted, len(g.owners)+len(g.standbys))
	return g.size + len(g.members)*memberBytes + g.topologySize*topologyFactor + tasks*taskBytes +
		g.reported*reportBytes
}

// footprint returns the memory of an offset with these attributes. Only default attributes count as shared.
func (a *offsetAttrs) footprint() int {
	if a.metadata == "" && a.expiresAt < 0 {
		return offsetBytes
	}
	return offsetBytes + attrsBytes + len(a.metadata)
}

// reserveOffset charges for committing an offset, until the next recharge. It returns false if that does not fit.
// staged is set for an offset in a transaction.
func (g *group) reserveOffset(topic string, partition int32, attrs *offsetAttrs, staged bool) bool {
	growth := attrs.footprint()
	if staged {
		return g.canGrow(stagedBytes + growth) // putOffset charges the producer
	}
	if old := g.offsets.get(topic, partition); old != nil {
		growth -= old.attrs.footprint()
	}
	if !g.canGrow(growth) {
		return false
	}
	g.runtime.Charge(&g.charged, g.charged.Bytes()+growth)
	return true
}
