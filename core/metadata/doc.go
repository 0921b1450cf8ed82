// Package metadata defines the records of the metadata log, the immutable image built from them, and the topic and
// broker configs.
//
//	metadata log (committed)             image at offset n+k
//	 n+1      n+2         n+k           +----------------------------+
//	+------+ +---------+ +------+  edit | brokers   by node ID       |   shares all unmodified leaves
//	|Topic | |Partition| |Config| ----> | topics    by ID, by name   |   with the image at offset n
//	+------+ +---------+ +------+       | configs   by resource      |
//	                                    | next producer ID, features |
//	                                    +----------------------------+
//
// core/controller produces the records. Append encodes them with KRaft's framing and schemas, so Kafka's tools can
// read the log. Once core/metadata/metalog has committed a record, Decode and Edit.Apply apply it, and Edit.Image
// returns a new image that all state machines share by pointer. Image.Records turns an image back into records for a
// snapshot.
//
// Invariants:
//
//	M-1  Each record is applied once, in offset order.
//	M-2  An image never changes: an edit copies a leaf before modifying it, unless it created that leaf.
//	M-3  A record that is unknown or inconsistent with the image stops the broker and is never skipped, so
//	     brokers with the same log have the same image. (by construction)
//	M-4  Broker, leader and partition epochs and the next producer ID never decrease.
//	M-5  A topic's partitions are numbered consecutively from 0. The leader and all ISR and ELR members are
//	     replicas, and the ISR and ELR are disjoint. (by construction)
//	M-6  The core reads only broker configs that it defines, so a misspelt name cannot select a zero value.
//	M-7  A topic in the trash has a name that is illegal for clients, and only the Stored methods, DeletedTopic and
//	     Trash return it. (by construction)
//
// Start with record.go, image.go and apply.go. configs.go can be read on its own.
package metadata
