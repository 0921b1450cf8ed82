package node

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"syscall"

	"github.com/highwater-log/highwater/core/broker"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/store"
	"github.com/highwater-log/highwater/server/files"
	"github.com/highwater-log/highwater/server/files/logdirs"
)

// dirState describes the stores of a data directory before any of them is opened.
type dirState struct {
	root     func(event.Machine) string // "" for a shard that is not expected to exist
	shards   int
	member   bool            // the metadata store may be missing
	assigned bool            // the controller may have assigned replicas to other shards than those of HashShard
	machines []event.Machine // the metadata store, then the shards
	stores   []store.Examination
}

// validateDataDir rejects a data directory whose stores are missing, inconsistent, or invalid according to their hard
// state, identity and checkpoint files (SH-6). It must run first because the broker opens its stores concurrently and
// opening modifies them: recovery writes, and a missing store is recreated. A directory rejected here is left
// unchanged.
func (s *Server) validateDataDir(shards int) error {
	node := event.NodeID(s.config.NodeID)
	x, err := readDirState(s.dirs.Root, shards)
	if err != nil {
		return err
	}
	x.member = s.hasOtherVoters()
	x.assigned = x.assigned || x.member || s.dirs.Several()
	if x.member {
		x.omitDamagedShards()
	}
	for _, s := range x.stores {
		if s.Refusal != nil {
			return &Halted{Code: s.Refusal.Code, Text: s.Refusal.Text}
		}
	}
	if err := checkOwner(&x.stores[0].Hard, node); err != nil {
		return err
	}
	if reason, err := x.findMismatch(); err != nil {
		return err
	} else if reason != "" {
		return dataDirError("%s", reason)
	}
	return nil
}

// checkOwner rejects the metadata store of another broker.
func checkOwner(meta *store.HardState, node event.NodeID) error {
	if !meta.Cluster.IsZero() && meta.Node != node {
		return dataDirError("it belongs to broker %d, but this is broker %d. If it is a copy, as on a cloned "+
			"machine, choose an empty directory with --data or log.dirs. Only if it is that broker's own disk, start "+
			"with --node-id %[1]d", meta.Node, node)
	}
	return nil
}

// copyMarker is the name of a file in a data directory that was refused as a copy. The directory lacks what the running
// broker has acknowledged since, so it must not take that broker's place, however often it is started. Only the
// operator knows which of the two is the original.
const copyMarker = "refused-copy"

// markIfCopy creates the copyMarker if h is the refusal of a copy.
func (s *Server) markIfCopy(h *Halted) error {
	if h.Code != event.HaltCopy {
		return nil
	}
	return os.WriteFile(filepath.Join(s.dirs.Home().Root(), copyMarker), []byte(h.Text+"\n"), 0o600)
}

// checkCopyMarker rejects a data directory that has the copyMarker.
func (s *Server) checkCopyMarker() error {
	path := filepath.Join(s.dirs.Home().Root(), copyMarker)
	if _, err := os.Stat(path); err != nil {
		return nil
	}
	return &Halted{Code: event.HaltCopy, Text: fmt.Sprintf("this data directory was refused before, because "+
		"another process was running on a copy of it or on its original. If this is the copy, use an empty "+
		"directory and a unique node.id. If it is the original, stop the other process and delete %s", path)}
}

// FindStoreMismatch returns why a broker would reject the data directory root even if each store is valid on its own:
// a store is missing, misplaced or stale. It returns "" if the stores are consistent, or if one is itself invalid,
// which inspecting that store reports. The directory must not be in use.
func FindStoreMismatch(root string) (string, error) {
	if logdirs.IsPartial(root) {
		return "", nil
	}
	hard, err := readMetadataHardState(root)
	if err != nil {
		return "", err
	}
	x, err := readDirState(func(event.Machine) string { return root }, recordedShards(hard))
	if err != nil {
		return "", err
	}
	for _, s := range x.stores {
		if s.Refusal != nil {
			return "", nil
		}
	}
	return x.findMismatch()
}

// readDirState reads the state of the metadata store and of each shard.
func readDirState(root func(event.Machine) string, shards int) (*dirState, error) {
	x := &dirState{root: root, shards: shards, machines: []event.Machine{event.MetadataManager}}
	for i := range shards {
		if m := (event.Machine{Role: event.RoleShard, Index: uint8(i)}); root(m) != "" {
			x.machines = append(x.machines, m)
		}
	}
	for _, m := range x.machines {
		small, err := files.ReadStoreWithoutJournal(root(m), m)
		if err != nil {
			return nil, wrapReadError(err)
		}
		x.stores = append(x.stores, store.Examine(small))
	}
	x.assigned = len(x.stores[0].Hard.BootstrapVoters) > 0
	return x, nil
}

// omitDamagedShards leaves out the shards that the broker takes offline when it fails to open them. A shard with the
// files of two stores is not one of them, because rebuilding it would delete the records of the other store.
func (x *dirState) omitDamagedShards() {
	for i := len(x.stores) - 1; i > 0; i-- {
		if r := x.stores[i].Refusal; r != nil && !r.OtherVersion && len(x.stores[i].Directories) < 2 {
			x.stores, x.machines = slices.Delete(x.stores, i, i+1), slices.Delete(x.machines, i, i+1)
		}
	}
}

// findMismatch describes the first inconsistency between individually valid stores, or returns "".
func (x *dirState) findMismatch() (string, error) {
	for _, find := range []func() (string, error){x.findMissingStore, x.findMisplacedPartition, x.findStaleShard} {
		if reason, err := find(); reason != "" || err != nil {
			return reason, err
		}
	}
	return "", nil
}

// readMetadataHardState returns the metadata store's hard state. The result is zero if the directory is new or the
// hard state is invalid; validateDataDir reports the latter.
func readMetadataHardState(root string) (store.HardState, error) {
	small, err := files.ReadStoreWithoutJournal(root, event.MetadataManager)
	if err != nil {
		return store.HardState{}, wrapReadError(err)
	}
	return store.Examine(small).Hard, nil
}

// recordedShards returns the directory's shard count. Directories that predate sharding record 0 and have one shard.
func recordedShards(hard store.HardState) int { return max(1, int(hard.Shards)) }

func wrapReadError(err error) error {
	if errors.Is(err, syscall.ENOTDIR) {
		err = fmt.Errorf("%w. Restore the directory at that path, or choose an empty directory with --data or "+
			"log.dirs", err)
	}
	return fmt.Errorf("read data directory: %w", err)
}

func dataDirError(format string, args ...any) *Halted {
	return &Halted{Code: event.HaltRefused, Text: fmt.Sprintf(format, args...) + ". The directory was not modified"}
}

// findMissingStore reports a missing store, unless all existing stores are unused. That can follow a crash during the
// first start, before anything was acknowledged.
func (x *dirState) findMissingStore() (string, error) {
	for i, missing := range x.machines {
		if !x.stores[i].Empty || i == 0 && x.member {
			continue
		}
		for j, present := range x.machines {
			if x.stores[j].Empty {
				continue
			}
			if unused, err := x.isUnused(present); err != nil {
				return "", err
			} else if !unused {
				return fmt.Sprintf("directory %s is missing or empty, but %s has been used. Restore this broker's "+
					"%s/ subdirectory, or choose an empty directory with --data or log.dirs",
					storeDir(missing), storeDir(present), storeDir(missing)), nil
			}
		}
	}
	return "", nil
}

// findMisplacedPartition reports a partition stored in the wrong shard, which means that shard directories were
// swapped or come from another broker. If the broker started, it would treat the partition as lost and delete the
// misplaced copy. Where only the metadata tells the shards of replicas, the core compares the stores' IDs instead.
func (x *dirState) findMisplacedPartition() (string, error) {
	if x.assigned {
		return x.findMovedPartition()
	}
	for _, m := range x.machines[1:] {
		held, err := files.ListPartitions(x.root(m), m)
		if err != nil {
			return "", wrapReadError(err)
		}
		for _, tp := range held {
			if owner := (event.Machine{Role: event.RoleShard, Index: metadata.HashShard(tp, x.shards)}); owner != m {
				return fmt.Sprintf("%s contains partition %s, which belongs to %s: shard directories were swapped "+
					"or come from another broker. Restore this broker's %s directory",
					storeDir(m), tp, storeDir(owner), storeDir(m)), nil
			}
		}
	}
	return "", nil
}

// findMovedPartition reports a partition whose directory is not in the shard that knows it, but in another. It compares
// only shards that stopped cleanly, since a crash can interrupt the move of a replica.
func (x *dirState) findMovedPartition() (string, error) {
	lackedBy := map[event.TP]event.Machine{}
	unknown := make([][]event.TP, len(x.machines))
	for i, m := range x.machines {
		if i == 0 || !x.stores[i].Hard.Clean {
			continue
		}
		held, err := files.ListPartitions(x.root(m), m)
		if err != nil {
			return "", wrapReadError(err)
		}
		for _, tp := range missingFrom(held, x.stores[i].Partitions) {
			lackedBy[tp] = m
		}
		unknown[i] = missingFrom(x.stores[i].Partitions, held)
	}
	for i, m := range x.machines {
		for _, tp := range unknown[i] {
			if owner, ok := lackedBy[tp]; ok {
				return fmt.Sprintf("%s contains partition %s, which belongs to %s. Move its directory back: only the "+
					"broker can move a replica between shards", storeDir(m), tp, storeDir(owner)), nil
			}
		}
	}
	return "", nil
}

// missingFrom returns the partitions of want that are not in have.
func missingFrom(have, want []event.TP) []event.TP {
	present := make(map[event.TP]bool, len(have))
	for _, tp := range have {
		present[tp] = true
	}
	return slices.DeleteFunc(slices.Clone(want), func(tp event.TP) bool { return present[tp] })
}

// findStaleShard reports a shard whose incarnation is older than the metadata store recorded (K-8). Such a shard may
// lack acknowledged records.
func (x *dirState) findStaleShard() (string, error) {
	for i, m := range x.machines[1:] {
		if shard := &x.stores[1+i]; !shard.Empty {
			if reason := broker.CheckStaleShard(&x.stores[0].Hard, &shard.Hard, int(m.Index)); reason != "" {
				return reason, nil
			}
		}
	}
	return "", nil
}

func storeDir(m event.Machine) string { return event.File{Kind: event.DirStore, Store: m}.Path() }

// isUnused reports whether m's store holds nothing that other stores depend on: a shard has no partitions, and the
// metadata log has only the record that opens each term. It reads the journal, so it is called only when a store is
// missing.
func (x *dirState) isUnused(m event.Machine) (bool, error) {
	all, err := files.ReadStore(x.root(m), m)
	if err != nil {
		return false, wrapReadError(err)
	}
	found := store.Inspect(all)
	for _, f := range found.Findings {
		if f.File.Kind == event.DirJournal { // contents unknown; other findings may just be unwritten slots
			return false, nil
		}
	}
	for i := range found.Partitions {
		p := &found.Partitions[i]
		if p.TP != metadata.LogTP() || p.End > int64(len(p.Epochs)) {
			return false, nil
		}
	}
	return true, nil
}
