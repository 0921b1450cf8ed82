// Package controller decides what the cluster should be: it turns requests into metadata records.
//
//	request ----> Controller ----> records ----> metadata log ----> commit ----> Image
//	                  ^     \----> answer  (held back until the records are committed)
//	                  |
//	                Image: everything committed, and what was decided before in the same batch
//
// It is a set of functions over an immutable image: it keeps no state of its own, so that a decision is a function of
// the committed log, the request and the dice. The caller (core/broker's home machine) has one batch of decisions in
// flight at a time, applies each decision to a draft before it asks for the next, and answers nobody before the batch
// is committed.
//
// Laws:
//
//	C-1  Records that a decision yields fit the image that it was decided on (M-3 accepts them).
//	C-2  A topic id is never zero, never reserved, and never given twice.
//	C-3  A registration bumps the leader epoch of every partition that the broker leads, before anybody is told of it
//	     (REPL16); registering the same incarnation again changes nothing.
//	C-4  Blocks of producer ids never overlap.
//	C-5  No record takes a partition of a topic away. (by construction)
//	C-6  The configurations of one resource change by one request wholly or not at all, and only to values that a topic
//	     could be created with.
//	C-7  Nobody leads a partition who is fenced, or not in its in-sync set; and somebody does where one is up who may.
//	C-8  Whoever may lead a partition, in sync or eligible (KIP-966), has everything that was ever committed to it.
//	C-9  An in-sync set that a leader proposes counts only in its current epochs, and only with the registrations under which the
//	     leader saw the members.
//	C-10  Where another controller takes over between the batches of a fencing or a registration, what is missing is decided
//	     when the broker is fenced, is there again, or asks again.
//	C-11  The replicas of a new partition lie in as many racks as they can, and leaders are spread evenly (KIP-36).
//	C-12  Somebody who has all that is committed loses his replica only when all who shall have one are in sync, or, of a move that is given up
//	      or goes elsewhere, when m others are.
//	C-13  Nobody gets a leadership back unasked who was not there for a while.
//
// Life of a partition: its replicas are in sync when it is made, and the first one leads (create.go). A leader proposes who is in sync
// from then on (propose.go). A broker that falls silent is taken out of all of it, and another one leads (fence.go); one that comes back gets
// what nobody leads (register.go). What follows from each of these for who may lead next is in one place, insync.go.
//
// Operators send partitions to other brokers (reassign.go, moving.go), and those who should lead get their leaderships back (elect.go).
//
// What it does not do: write, commit, wait, or know the time. It knows nothing of load: who gets what is for operators to say.
//
// Start reading at controller.go, then create.go; insync.go stands alone.
package controller
