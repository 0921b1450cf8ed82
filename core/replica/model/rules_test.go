package model

// rule identifies a replication rule that the model can omit.
type rule uint8

const (
	none rule = iota
	followerFlushes
	leaderFlushes
	matching
	epochOfProgress
	incarnationOfProgress
	minimum
	joining
	leaving
	oneChange
	rejection
	partitionEpoch
	epochStart
	memberIncarnation
	order
	onlyMembers
	emptyELR
	configELR
	wipedLeaves
	newEpoch
	grant
	truncateByEpoch
	staleResponse
	hwAfterRecords
	lastStays
)

// needed lists the safety rules, each with bounds that contain a counterexample when it is omitted.
var needed = []struct {
	rule    rule
	text    string
	failure string // what goes wrong without the rule
	minISR  uint8  // initial min.insync.replicas
	b       bounds
}{
	{followerFlushes, "A follower reports only flushed records",
		"it acknowledges a record and loses it in a power loss", 2, bounds{epochs: 1, appends: 1, powerLosses: 1}},
	{leaderFlushes, "The leader counts only its own flushed records",
		"the leader loses the record in the same way, and stays in the ISR", 2, bounds{
			epochs: 1, appends: 1, powerLosses: 1,
		}},
	{matching, "A follower's progress counts only if its log matches the leader's",
		"the follower has the same number of records, but different ones", 2, bounds{epochs: 2, appends: 2}},
	{epochOfProgress, "A leader resets follower progress in each epoch",
		"the follower has since truncated its log under another leader", 2, bounds{epochs: 3, appends: 1}},
	{incarnationOfProgress, "A follower's progress is reset when it restarts",
		"it loses its disk and joins the ISR with an empty log", 2, bounds{epochs: 1, appends: 1, wipes: 1, late: 1}},
	{minimum, "Nothing is committed while the ISR has fewer than m members",
		"ELR members lack the new records", 2, bounds{epochs: 1, appends: 1}},
	{joining, "A replica proposed to join the ISR already counts",
		"the controller adds it, and the leader commits without it before learning that", 2, bounds{
			epochs: 1, appends: 1, late: 1,
		}},
	{leaving, "A replica proposed to leave the ISR still counts",
		"the controller may elect it before receiving the proposal", 2, bounds{epochs: 1, appends: 1}},
	{oneChange, "At most one ISR change is in flight",
		"the controller accepts the first while the leader uses the second", 2, bounds{epochs: 1, appends: 1, late: 1}},
	{rejection, "A rejection is committed as a new partition epoch",
		"the leader drops the proposal, and a duplicate is accepted once the rejected replica is back", 2,
		bounds{epochs: 1, appends: 1, late: 1}},
	{partitionEpoch, "A proposal is valid only in its partition epoch",
		"a duplicate of an old proposal is accepted", 2, bounds{epochs: 1, appends: 1, late: 1}},
	{epochStart, "A replica that joins the ISR has reached the start of the leader's epoch",
		"a new leader with a stale high watermark adds a replica that lacks committed records", 2, bounds{
			epochs: 2, appends: 1, late: 1,
		}},
	{memberIncarnation, "A replica that joins the ISR is the incarnation that the leader saw",
		"it has since lost its disk", 2, bounds{epochs: 1, appends: 1, wipes: 1}},
	{order, "A leader applies assignments and changes of m in order",
		"m grows, then the ISR shrinks below it; a leader that sees only the shrink commits without the ELR", 1,
		bounds{epochs: 1, appends: 1, configs: 1}},
	{onlyMembers, "Only a member of the ISR or the ELR is elected",
		"other replicas may lack committed records", 2, bounds{epochs: 2, appends: 1}},
	{emptyELR, "The ELR is emptied when the ISR has m members again",
		"ELR members lack the records committed afterwards", 2, bounds{epochs: 1, appends: 1}},
	{configELR, "The ELR is emptied when m falls to the size of the ISR, in the same step",
		"the same", 2, bounds{epochs: 1, appends: 1, configs: 1}},
	{wipedLeaves, "A broker that returns with an empty disk leaves the ISR and the ELR",
		"it is elected with an empty log", 2, bounds{epochs: 1, appends: 1, wipes: 1}},
	{newEpoch, "A restarted leader gets a new epoch",
		"the leader loses a replicated record and writes another with the same epoch and offset, which cannot be " +
			"detected", 2, bounds{epochs: 1, appends: 2, powerLosses: 1}},
	{grant, "A broker leads only in epochs granted to its current incarnation",
		"the same, until it learns of the new epoch", 2, bounds{epochs: 2, appends: 2, powerLosses: 1}},
	{truncateByEpoch, "A follower truncates by leader epoch, not to its high watermark",
		"it truncates a record that it does not yet know is committed", 2, bounds{epochs: 2, appends: 1}},
	{staleResponse, "A fetch response applies only to the log end that it was requested for",
		"a stale response truncates records that have since been committed", 2, bounds{
			epochs: 1, appends: 2, repeats: 1, late: 1,
		}},
	{hwAfterRecords, "The high watermark is persisted after the records that it covers",
		"a power loss undoes a truncation, and the old records appear committed", 1,
		bounds{epochs: 2, appends: 2, powerLosses: 1}},
}

// optional lists rules that safety does not need. The last ISR member would otherwise be electable from the ELR.
var optional = []struct {
	rule   rule
	text   string
	minISR uint8
	b      bounds
}{
	{lastStays, "The last member of an ISR stays in it", 2, bounds{epochs: 2, appends: 1}},
	{lastStays, "The last member of an ISR stays in it", 1, bounds{epochs: 2, appends: 1}},
}
