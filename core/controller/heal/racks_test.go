package heal

import (
	"testing"

	"github.com/highwater-log/highwater/core/controller"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

// loseRack returns a cluster in which broker 4 of rack a has taken over from broker 3, the only one of rack c. An
// operator has put two replicas of the second partition in rack a.
func loseRack(t *testing.T) *cluster {
	x := newCluster(t, "abca", on(1, 2, 3), on(1, 2, 4))
	x.voters = on(1, 2, 3)
	x.fence(3, true)
	x.settle()
	x.expectVoters(1, 2, 4)
	x.expect("[1 2 4][1 2 4]", "voters-share-rack broker-empty")
	return x
}

func (x *cluster) settle() {
	for range 4 * timeout {
		x.catchUp()
		x.run(1)
	}
}

// restartFromSnapshot leaves the controller with only what the encoded snapshot holds.
func (x *cluster) restartFromSnapshot() {
	records, _ := x.im.Records(metadata.SnapshotCursor{}, 1000)
	x.im = metadata.New(event.UUID{1})
	for _, r := range records {
		decoded, err := metadata.Decode(metadata.Append(nil, r))
		if err != nil {
			x.t.Fatal(err)
		}
		x.apply(decoded)
	}
	x.failOver()
}

func TestRackReturns(t *testing.T) {
	x := loseRack(t)
	x.restartFromSnapshot()
	x.fence(3, false)
	x.run(timeout)
	x.expect("[1 2 4][1 2 4]", WaitVoterRacks)
	x.run(2) // The new voter first flushes a record.
	x.expectVoters(1, 2, 3, 4)
	x.failOver()
	x.settle()
	x.expectVoters(1, 2, 3)
	x.expect("[3 2 4][1 2 4]", "")
}

func TestRackReturns_PauseBetweenPassesRestartsTheWait(t *testing.T) {
	x := loseRack(t)
	x.fence(3, false)
	x.run(timeout)
	x.pause(3)
	x.run(timeout - 1)
	x.expectVoters(1, 2, 4)
	x.run(2)
	x.expectVoters(1, 2, 3, 4)
}

// failBeforeItsVote returns a cluster in which broker 3 has returned, and has failed just before it was due for a vote.
func failBeforeItsVote(t *testing.T) *cluster {
	x := loseRack(t)
	x.fence(3, false)
	x.run(timeout)
	x.ends = map[event.NodeID]int64{3: x.im.Offset() + 1}
	x.run(2)
	return x
}

// If a voter has failed with it, two of four voters would remain, and the quorum could never commit again.
func TestRackReturns_AndFailsBeforeItsVote(t *testing.T) {
	failBeforeItsVote(t).expectVoters(1, 2, 4)
}

func TestRackReturns_PassIsDueOnceTheSpareHasFlushed(t *testing.T) {
	x := failBeforeItsVote(t)
	before := x.healer.IsSpareReady(x.im, x)
	clear(x.ends)
	flushed := x.healer.IsSpareReady(x.im, x)
	x.run(1)
	if after := x.healer.IsSpareReady(x.im, x); before || !flushed || after {
		t.Errorf("got %t before the flush, %t after it and %t after the pass, want only the second", before, flushed,
			after)
	}
}

func TestRackReturns_AfterAReplacementHasAddedIt(t *testing.T) {
	x := newCluster(t, "abca", on(1, 2))
	x.voters = on(1, 2, 4)
	for _, lost := range on(4, 3) {
		x.fence(lost, true)
		x.settle()
		x.fence(lost, false)
		x.settle()
		x.expectVoters(1, 2, 3)
	}
}

func TestRackReturns_OperatorDecides(t *testing.T) {
	t.Run("healing is off", func(t *testing.T) {
		x := loseRack(t)
		x.set("", metadata.HealingEnable, "false")
		x.fence(3, false)
		x.settle()
		x.expect("[1 2 4][1 2 4]", "disabled voters-share-rack")
	})
	t.Run("the placement is confirmed", func(t *testing.T) {
		x := loseRack(t)
		x.reassign(event.Reassignment{Replicas: on(1, 2, 4)})
		x.apply(controller.RecordVoterChoice(x.im, 4, true)...)
		x.fence(3, false)
		x.settle()
		x.expect("[1 2 4][1 2 4]", WaitVoterRacks)
	})
	t.Run("the move is canceled", func(t *testing.T) {
		x := loseRack(t)
		x.fence(3, false)
		x.run(timeout + 4)
		x.expect("[3 2 4]+[1 2 4]", "")
		x.reassign(event.Reassignment{Cancel: true})
		x.failOver()
		x.settle()
		x.expect("[1 2 4][1 2 4]", "")
	})
	t.Run("the broker is drained", func(t *testing.T) {
		x := loseRack(t)
		x.set("3", metadata.CordonedDirs, "*")
		x.fence(3, false)
		x.settle()
		x.expect("[1 2 4][1 2 4]", "")
	})
}

func TestRackReturns_SpreadsPartitionsCreatedWithoutIt(t *testing.T) {
	x := loseRack(t)
	records, _ := x.c.CreatePartitions(x.im,
		&event.CreatePartitions{Topics: []event.CreatePartitionsTopic{{Name: "t", Count: 3}}})
	x.apply(records...)
	x.fence(3, false)
	x.settle()
	if replicas := x.im.TopicNamed("t").Partition(2).Replicas; x.im.Spread(replicas) != 3 {
		t.Errorf("got the replicas %v, want one in each rack", replicas)
	}
}

func TestLostVoter_RemovedVoterIsNoSpare(t *testing.T) {
	x := newCluster(t, "aaaa", on(1, 2))
	x.voters = on(1, 2, 3)
	x.apply(controller.RecordVoterChoice(x.im, 4, false)...)
	x.restartFromSnapshot()
	x.fence(3, true)
	x.settle()
	x.expect("[1 2]", "no-spare-voter broker-empty")
}

func TestDrainedBroker_GetsNoInternalTopic(t *testing.T) {
	x := newCluster(t, "aaa", on(1, 2))
	x.set("3", metadata.CordonedDirs, "*")
	names := []string{metadata.OffsetsTopic, metadata.TransactionsTopic, metadata.SchemasTopic}
	records, reply := x.c.AutoCreate(x.im, names)
	x.apply(records...)
	x.apply(x.c.ReplicateInternalTopics(x.im)...)
	for i, name := range names {
		if reply.Codes[i] != event.CodeNone {
			t.Fatalf("create %s: %s", name, reply.Codes[i])
		}
		if replicas := x.im.TopicNamed(name).Partition(0).Replicas; len(except(replicas, on(1, 2))) > 0 {
			t.Errorf("%s has the replicas %v", name, replicas)
		}
	}
}
