package verify

// Comparison says how often a run has provoked or observed one situation, and compared the result with the promise.
type Comparison struct {
	Name        string `json:"name"`
	Description string `json:"description"`
	Count       int64  `json:"count"`
	Skipped     bool   `json:"skipped,omitempty"` // Config leaves out its workload
}

// comparison is the Name of a Comparison.
type comparison string

const (
	finalReads        comparison = "final-reads"
	consumerReads     comparison = "consumer-reads"
	secondReads       comparison = "second-reads"
	resentBatches     comparison = "resent-batches"
	resentToSuccessor comparison = "resent-to-new-leader"
	sequenceGaps      comparison = "sequence-gaps"
	endOffsets        comparison = "end-offsets"
	lookups           comparison = "lookups"
	epochLookups      comparison = "epoch-lookups"
	committedTxns     comparison = "committed-transactions"
	abortedTxns       comparison = "aborted-transactions"
	abandonedTxns     comparison = "abandoned-transactions"
	openTxns          comparison = "open-transactions"
	fetchedOffsets    comparison = "fetched-offsets"
)

// compared counts n comparisons.
func (r *results) compared(name comparison, n int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.comparisons == nil {
		r.comparisons = map[comparison]int64{}
	}
	r.comparisons[name] += int64(n)
}

// addComparisons lists the comparisons in the report. One that was never made prevents a pass, unless it was skipped
// or needs a fault.
func (r *results) addComparisons(report *Report, c Config) {
	r.mu.Lock()
	defer r.mu.Unlock()
	add := func(name comparison, skipped bool, description string) {
		count := r.comparisons[name]
		report.Comparisons = append(report.Comparisons, Comparison{string(name), description, count, skipped})
		if count == 0 && !skipped && name != resentToSuccessor {
			report.Unknown = append(report.Unknown, "There were no "+description+".")
		}
	}
	add(finalReads, false, "whole records read back after their round")
	add(consumerReads, false, "records that a consumer read, compared with the log")
	add(secondReads, false, "old records read again")
	add(resentBatches, false, "batches sent twice")
	add(resentToSuccessor, false, "batches sent again to a new leader")
	add(sequenceGaps, false, "batches sent out of sequence")
	add(endOffsets, false, "end offsets requested after a write")
	add(lookups, false, "records looked up by timestamp")
	add(epochLookups, false, "records looked up by leader epoch")
	add(committedTxns, c.NoTransactions, "committed transactions")
	add(abortedTxns, c.NoTransactions, "aborted transactions")
	add(abandonedTxns, c.NoTransactions, "abandoned transactions")
	add(openTxns, c.NoTransactions, "attempts to read an open transaction")
	add(fetchedOffsets, c.NoOffsets, "committed offsets read back")
}
