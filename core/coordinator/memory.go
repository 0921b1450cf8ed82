package coordinator

// Charge sets the memory of one object of the State to the given bytes. account holds the object's current charge.
func (p *Partition) Charge(account *int, bytes int) {
	change := int64(bytes - *account)
	*account = bytes
	p.bytes += change
	p.rt.bytes += change
}

// CanGrow reports whether the State may grow by the given bytes, within Config.MaxBytes. Only requests are subject to
// the limit: whatever is in the log is loaded.
func (p *Partition) CanGrow(bytes int) bool {
	return bytes <= 0 || p.rt.cfg.MaxBytes == 0 || p.rt.bytes+int64(bytes) <= p.rt.cfg.MaxBytes
}

// CanAddKey reports whether the State may add a group or transactional ID. The last quarter of the memory is kept for
// the existing ones, so that a flood of new keys does not stop them.
func (p *Partition) CanAddKey() bool { return p.CanGrow(int(p.rt.cfg.MaxBytes / 4)) }
