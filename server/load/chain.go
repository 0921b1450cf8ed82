package load

// Chain tracks the record groups that one producer has appended to one partition.
type Chain struct {
	Producer  uint32
	Partition int32
	Groups    uint64 // number of groups sent
	hash      uint64 // running hash of all groups
	sequence  int32  // next idempotent producer sequence number
}

// add appends a group whose last record has the given link.
func (c *Chain) add(link uint32) {
	c.hash = mix(c.hash, c.Groups, link)
	c.Groups++
}

// mix extends a chain hash by one group, using the splitmix64 finalizer.
func mix(hash, sequence uint64, link uint32) uint64 {
	x := hash ^ sequence*0x9e3779b97f4a7c15 ^ uint64(link)<<32 ^ uint64(link)
	x ^= x >> 30
	x *= 0xbf58476d1ce4e5b9
	x ^= x >> 27
	x *= 0x94d049bb133111eb
	return x ^ x>>31
}
