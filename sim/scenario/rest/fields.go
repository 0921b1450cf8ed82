package rest

import (
	"maps"
	"path"
	"reflect"
	"slices"
	"strings"
	"sync"

	"github.com/highwater-log/highwater/core/event"
)

// inProgress lists, by type, the fields of a broker that hold work in progress: queues, windows, reservations, timers
// of waits, and the marks that a fault leaves. At rest, each is empty, zero or event.Never. "a=b" names two totals
// that are equal at rest. A type of core that gains such a field gets an entry here.
var inProgress = map[string]string{
	"active.LocalStatus":      "DiskFull Stop Unreachable",
	"active.epochState":       "parked queue shutdowns",
	"active.healing":          "pass",
	"active.metadataProgress": "intervals",
	"active.round":            "open responses voterChange waiting",
	"active.session":          "gone pingSeq unreachable",
	"broker.freshness":        "intervals",
	"broker.heartbeatTimer":   "stop",
	"broker.loadReporter":     "awaited",
	"broker.metadataManager":  "forwarded held pending shutdownDeadline suspects",
	"broker.publisher":        "waiting",
	"broker.storeFailures":    "reopening retryAt shardWritable metadataWritable",
	"broker.trashEviction":    "metadataFullSince",
	"chunkcache.Cache":        "bytes loading queue readers windows",
	"controller.Links":        "Broken Demoted Stuck",
	"coordinator.Partition":   "calls",
	"coordinator.writer":      "actions backlog busy held",
	"flow.link":               "requests ownUsers",
	"flow.Queue":              "byKey turns values",
	"flow.Window":             "added=released",
	"group.group":             "staged",
	"journal.Journal":         "inFlight",
	"journal.preparer":        "busy jobs paused",
	"metalog.Log":             "resetPending saves",
	"relay.Relay":             "local sent",
	"relay.link":              "inFlight",
	"replica.Replica":         "stopping unfit",
	"replica.handover":        "active",
	"replica.isrChange":       "inFlight",
	"replica.joinAttempt":     "deadline",
	"replication.Partition":   "catchUp",
	"replication.Set":         "reads removals truncating updated",
	"replication.Stats":       "Lag UnderMinISR UnderReplicated",
	"replication.fetcher":     "catchUp changed heldBytes unflushed",

	"replication.followerPosition": "reading",
	"replication.followerState":    "held unflushed",
	"replication.heldResponses":    "bytes partitions",
	"replication.isrState":         "cutOff giveUpAt inFlight joinDeadline",
	"replication.session":          "responses",
	"replication.share":            "bytes",
	"replication.spaceState":       "checkAt staysFull",
	"replication.uncommitted":      "toCopy",

	"retained.Set":          "Readers",
	"router.Router":         "stale",
	"router.producerIDs":    "requested waiting",
	"router.requestQueue":   "parked",
	"shard.Shard":           "assignments blockedTrims reads stopExpected trims",
	"shard.ack":             "w",
	"shard.bulkReads":       "waiting",
	"shard.cleaner":         "job needsReserves",
	"shard.partition":       "trims",
	"shard.produceQueue":    "first",
	"shard.resolver":        "inFlight",
	"shard.responseMemory":  "pinned reserved waiting",
	"shard.spaceMonitor":    "announced cleaner reportAt",
	"shard.verifier":        "byProducer inFlight ready waiting",
	"shard.watches":         "changed",
	"share.Manager":         "stale writing",
	"share.partition":       "dirty reading requests",
	"store.Partition":       "queued trims",
	"store.Rewriter":        "job",
	"store.checkpointer":    "awaited pendingFiles phase",
	"store.consolidator":    "moving removing",
	"store.directWriter":    "pendingBytes slotsInUse",
	"store.diskIO":          "pending",
	"store.hardStateWriter": "dirty waiting",
	"store.logReader":       "queued",
	"store.logWriter":       "inFlight staged trims",
	"store.readFailures":    "held",
	"store.reserveState":    "busy missing neighbors released",
	"store.retryQueue":      "inFlight waiting",
	"store.segmentFile":     "busy excessBlocks indexWaiters",
	"store.spaceBudget":     "committed=ahead",
	"store.segmentWriter":   "inFlight queue",
	"tier.Manager":          "storeProblem waiting",
	"tier.Partition":        "backingOff proposal taskProblem",
	"tier.Stats":            "LentBuffers PendingBytes",
	"tier.commitQueue":      "inFlight partitions",
	"tier.sweep":            "problem",
	"tier.uploadQueue":      "buffers retries",
	"txn.waitList":          "calls",
	"wait.Purgatory":        "count",
	"wait.TaskSlot":         "task",
}

// liveWhile names, by type, a field that is zero while the others mean nothing, or with "!" one that is set then. A
// stale reference or the record of a deletion may keep a removed partition, with the state that it had then. The free
// space of a metadata store is not measured.
var liveWhile = map[string]string{
	"replication.Partition": "set", "store.Partition": "!deleted", "store.spaceBudget": "known",
}

// corePath is the import path below which findInUse looks.
var corePath = path.Dir(reflect.TypeFor[event.Time]().PkgPath())

// findInUse returns the sorted names of the fields of inProgress that are in use in any object that root refers to.
func findInUse(root any) []string {
	w := walker{seen: map[object]bool{}, inUse: map[string]bool{}}
	w.walk(reflect.ValueOf(root))
	return slices.Sorted(maps.Keys(w.inUse))
}

type walker struct {
	seen  map[object]bool
	inUse map[string]bool
}

type object struct {
	address uintptr
	typ     reflect.Type
}

func (w *walker) walk(v reflect.Value) {
	switch v.Kind() {
	case reflect.Pointer:
		if o := (object{v.Pointer(), v.Type()}); !v.IsNil() && mayLead(v.Type()) && !w.seen[o] {
			w.seen[o] = true
			w.walk(v.Elem())
		}
	case reflect.Interface:
		w.walk(v.Elem())
	case reflect.Slice, reflect.Array:
		for i := range v.Len() {
			w.walk(v.Index(i))
		}
	case reflect.Map:
		for it := v.MapRange(); it.Next(); { // The result is a set, so the order does not matter.
			w.walk(it.Value())
		}
	case reflect.Struct:
		l := layoutOf(v.Type())
		if l.live != nil && v.FieldByIndex(l.live).IsZero() != l.negated {
			return
		}
		for _, f := range l.listed {
			if f.isInUse(v) {
				w.inUse[f.name] = true
			}
		}
		for _, i := range l.leading {
			w.walk(v.Field(i))
		}
	}
}

// mayLead reports whether a value of type t may contain or refer to a struct of inProgress. Events and metadata do not.
func mayLead(t reflect.Type) bool {
	switch t.Kind() {
	case reflect.Pointer, reflect.Slice, reflect.Array, reflect.Map:
		return mayLead(t.Elem())
	case reflect.Struct:
		pkg, inCore := strings.CutPrefix(t.PkgPath(), corePath)
		return inCore && pkg != "/event" && pkg != "/metadata" || t.PkgPath() == ""
	}
	return t.Kind() == reflect.Interface
}

// layout is what a walker needs to know of a struct type.
type layout struct {
	live    []int // see liveWhile; may be nil
	negated bool
	listed  []field
	leading []int // the fields for which mayLead holds
}

// field is an entry of inProgress.
type field struct {
	name         string
	index, equal []int // equal is nil unless the entry names two totals
}

func (f *field) isInUse(owner reflect.Value) bool {
	switch v := owner.FieldByIndex(f.index); {
	case f.equal != nil:
		return v.Int() != owner.FieldByIndex(f.equal).Int()
	case v.Kind() == reflect.Slice || v.Kind() == reflect.Map:
		return v.Len() > 0
	default:
		return !v.IsZero() && (!v.CanInt() || v.Int() != int64(event.Never))
	}
}

// layouts caches the results of layoutOf for all runs of the process.
var layouts sync.Map

// layoutOf panics if inProgress names a field that t does not have.
func layoutOf(t reflect.Type) *layout {
	if l, ok := layouts.Load(t); ok {
		return l.(*layout)
	}
	typeName, _, _ := strings.Cut(t.String(), "[")
	indexOf := func(name string) []int {
		f, ok := t.FieldByName(name)
		if !ok && name != "" {
			panic("rest: " + typeName + " has no field " + name + ": update the tables of this package")
		}
		return f.Index
	}
	live, negated := strings.CutPrefix(liveWhile[typeName], "!")
	l := &layout{live: indexOf(live), negated: negated}
	for entry := range strings.FieldsSeq(inProgress[typeName]) {
		name, other, _ := strings.Cut(entry, "=")
		l.listed = append(l.listed, field{typeName + "." + name, indexOf(name), indexOf(other)})
	}
	for i := range t.NumField() {
		if mayLead(t.Field(i).Type) {
			l.leading = append(l.leading, i)
		}
	}
	layouts.Store(t, l)
	return l
}
