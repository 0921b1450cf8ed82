package group

// awaitsRevocation reports whether m owned a partition that is now assigned to no member. In a cooperative rebalance,
// it stays so until m has released it and joined again (KIP-429).
//
// It compares topics by name, because the members may know a topic that this broker's metadata does not have yet.
func (g *classicGroup) awaitsRevocation(m *classicMember) bool {
	if g.protocolType != consumerProtocolType {
		return false
	}
	unassigned, count := ownedByName(m.protocols.metadata(g.protocol))
	for _, member := range g.members {
		if count == 0 {
			break
		}
		d := newDecoder(member.assignment)
		d.Int16() // version
		for range d.count(6) {
			ofTopic := unassigned[d.string()]
			for range d.count(4) {
				if p := d.Int32(); ofTopic[p] {
					delete(ofTopic, p)
					count--
				}
			}
		}
	}
	return count > 0
}

// ownedByName returns the owned partitions of a ConsumerProtocolSubscription by topic name, and their number. A
// malformed subscription owns none.
func ownedByName(subscription []byte) (owned map[string]map[int32]bool, count int) {
	d := newDecoder(subscription)
	version, _ := subscribedTopics(d)
	d.bytes() // user data
	if version < 1 {
		return nil, 0
	}
	owned = map[string]map[int32]bool{}
	for range d.count(6) {
		topic := d.string()
		if owned[topic] == nil {
			owned[topic] = map[int32]bool{}
		}
		ofTopic := owned[topic]
		for range d.count(4) {
			if p := d.Int32(); !ofTopic[p] {
				ofTopic[p] = true
				count++
			}
		}
	}
	if d.Err() != nil {
		return nil, 0
	}
	return owned, count
}
