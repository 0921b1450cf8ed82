// Package check is the judges of a simulated run: what must hold whatever was broken.
//
//	world --OnStepped, OnStopped---> quorum       what the nodes of a cluster know     O35 O36 O37 O38
//	      --OnStepped--------------> replicas     what they know of one partition      O3 O4 O7
//	      --OnHealed, OnStopped----> healed       what they have of it in the end      O17
//	      --OnEvent, OnReply-------> window       answers to idempotent producers            O11
//	      --OnEvent, OnReply-------> shape        partitions and configurations            O30 O31 O32
//	      --OnEvent, OnReply-------> topics       what was told to exist exists              O26
//	      --OnReply----------------> budget       the bytes of fetches                       O25
//	      --OnEvent, OnReply-------> patience     the time that requests wait                O34
//	      --OnBoot-----------------> recovery     recover(recover(disk)) = recover(disk)     O22
//	      --OnEvent, OnRecovered---> lives        what one life finds, the next one finds    O1 O10 O22 O24
//	      --OnEnd------------------> history      what clients saw, judged directly          O1 O2 O5 O11 O14 O15 O24
//	                             \-> search       and by search, on windows                  O2-search
//
// The life of a finding: a judge that sees a broken law names it with what it saw; the first finding ends the run. A
// law that the core itself calls broken, in the run or in a recovery of a copy, goes by the core's own number.
//
// Laws that are added here to those of linearizability/check:
//
//	O1         the last reader comes to the end of every log; a log is called damaged only where it may be
//	O3         the high watermark that a process knows of a partition never goes back. What clients are told of it is O14's
//	O4         what two replicas take for committed is the same, batch by batch
//	O5         a batch that was acknowledged with acks=1 is where it was said to be, or nowhere
//	O7         an epoch of a partition has one leader, and that is one process; nobody goes back to an older epoch
//	O10        a batch that a recovery did not find never shows up later, unless it arrived again
//	O11        a repeated batch is acknowledged at its first offset; one of the last five is not called forgotten
//	O17        replicas that were in sync have the same logs, byte by byte, when everything has stopped
//	O18        when nothing is wrong and nobody writes, every partition has a leader within 20 seconds, all that it has is committed, and every
//	           replica is in sync and has it too, or has copied more meanwhile (sim/world)
//	O22        a recovery that is repeated, killed midway, or followed by a kill or a power cut shows the same logs
//	           (WAL9, WAL10); one that a power cut ends midway leaves at least what was durable before it;
//	           what a recovery found, the next one finds, or names as damaged for good; a log may begin later, never
//	           earlier
//	O24        a recovered log has no hole below its high watermark
//	O27        a store that is refused over an older part of it is as it was, to the byte; with the right part put back nothing is
//	           missing (sim/world)
//	O28        an older journal, identity or hard state that lacks what was promised is refused (WAL8, sim/world)
//	O33        no crash makes a shard look like an older copy of itself (K-8, sim/world)
//	O30        a topic never has fewer partitions than were acknowledged, told to the same connection, or told in an earlier
//	           life, and never more than were asked for
//	O31        a configuration is as the last acknowledged change left it, or as one that was asked for since would
//	O32        a batch that is sent after its topic's max.message.bytes was acknowledged is taken or refused by that size
//	O25        a fetch gets no more bytes than it asked for, whichever shards they are from, but its first batch whole
//	O34        a fetch that gets nothing, and a produce that is said to have timed out, had the time that they asked for, whatever the
//	           wall clock does
//	O26        a topic that an answer said to exist exists for every later request: through any connection if its creation
//	           was acknowledged, through those of the same cell if it was shown
//	O35        an epoch of the metadata quorum has one leader, and that is one process
//	O36        what one node has applied of the metadata log, every other one has there too, and comes to the same image
//	O37        the metadata logs of nodes that have stopped cleanly are the same, batch by batch, as far as all had applied them
//	O38        creations and deletions of topics have one order that explains all answers, whichever broker was asked
//	O39        a broker does not serve on the disk of another one (sim/world)
//	O40        a quorum whose voters are up and reach each other has a leader within 15 seconds (sim/world)
//	O2-search  some order of all operations explains what was seen
//
// Judges look and touch nothing: they recover copies of disks, so that a run has the same digest with and without them.
//
// What the package does not do: it does not look into acknowledgements before they leave (O9: the world itself does),
// and it does not judge liveness (the world's phases end, or fail).
//
// Start reading at run.go, then judges.go; recovery.go and content.go are the dear ones.
package check
