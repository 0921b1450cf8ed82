// Package timeline explains a simulated run: what the brokers did with the partitions, groups and transactions that
// the verdict names, in order, beside the faults and the client requests.
//
//	cluster.Hooks --> Recorder --all entries--> focus (from the verdict) --> Timeline --> text or HTML
//
// A Recorder observes a run and does not affect it. It records replicas (record.go), requests (requests.go), markers
// and the records of coordinators (appends.go), their loads and responses (coordinators.go), compaction
// (compaction.go), tiered storage (tier.go) and ACLs (acls.go). focus.go selects the entries that concern the verdict,
// and priority.go orders them so that a short timeline keeps those near the events and offsets that the verdict names.
// essential.go picks the few about the record, transaction or member that it names.
//
// The package checks nothing. Start reading at Recorder.Timeline.
package timeline
