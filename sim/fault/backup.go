package fault

import "github.com/highwater-log/highwater/core/event"

// BackupSetup configures the client that makes backups while the faults last, and one more after them.
type BackupSetup struct {
	Count      int        `json:"count"`    // the most backups during the faults
	Pause      event.Time `json:"pause_ns"` // the longest pause before a backup
	Delay      event.Time `json:"delay_ns"` // the longest delay of a request, so that the cluster changes during a cut
	FetchBytes int32      `json:"fetch_bytes"`
	// Stagger is the longest time between the readings of the partitions' first end offsets in a cut. A transaction can
	// be a seed without its input only if both commit within that time.
	Stagger event.Time `json:"stagger_ns,omitempty"`
	// RetryFor, unless it is 0, is a short limit on the retries during the faults, which leads to partial backups.
	RetryFor event.Time `json:"retry_for_ns,omitempty"`
}

// drawBackup adds backups to some runs of the profile Mixed, more often with transactions, and to all of Backup.
func drawBackup(h *Header, p *Profile, s *Seq) {
	oneIn := 10
	if p.Transactions {
		oneIn = 3
	}
	if p.Name != Backup && (!p.drawsAllFeatures() || !s.OneIn(oneIn)) {
		return
	}
	h.Backup = &BackupSetup{
		Count: s.Between(3, 12), Pause: Pick[event.Time](s, 20, 20, 200, 1000) * event.Millisecond,
		Delay:      Pick[event.Time](s, 5, 100, 400, 1000) * event.Millisecond,
		FetchBytes: Pick[int32](s, 2<<10, 16<<10, 1<<20),
		Stagger:    Pick[event.Time](s, 0, 500, 3000, 3000) * event.Millisecond,
		RetryFor:   Pick[event.Time](s, 0, 0, 50, 500) * event.Millisecond,
	}
}

// varyBackup adds groups, whose members commit offsets in transactions, or compaction to most runs.
func varyBackup(p *Profile, seed uint64) {
	varyTransactions(p, seed)
	s := NewRand(seed, StreamProfile, 81).Seq()
	p.Groups = s.OneIn(3)
	p.Compacted = s.OneIn(2)
	p.Plain = p.Compacted && s.OneIn(2)
	p.LargeJournal = true
}
