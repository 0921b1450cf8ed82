// Package quorum computes commit offsets from replica progress, with pure functions that do not allocate.
//
//	data partitions: minimum over the maximal ISR                  metadata quorum: reached by a majority
//
//	  leader   #################        flushed 17                   voter 1  ##################
//	  isr      ############             flushed 12  <- HW            voter 2  ###########         <- committed
//	  isr      ###################      flushed 19                   voter 3  ####
//	  lagging  ####                     not counted
//
// Invariants:
//
//	Q-1  The high watermark is at most the flushed offset of every committed or proposed ISR member. A member
//	     with an unknown offset blocks it. (by construction)
//	Q-2  The high watermark does not advance while the committed ISR has fewer than
//	     min(min.insync.replicas, replication factor) members. (by construction)
//	Q-3  A committed index has been reached by more than half of the voters. (by construction)
//
// The package is unaware of epochs. Callers pass Unknown for progress that is not valid in the current epoch.
//
// Sources: KIP-497 (maximal ISR), KIP-966 (strict min ISR), KIP-595 (metadata quorum).
package quorum
