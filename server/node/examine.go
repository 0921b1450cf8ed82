package node

import (
	"errors"
	"fmt"
	"syscall"

	"github.com/highwater-log/highwater/core/broker"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/store"
	"github.com/highwater-log/highwater/server/files"
)

// examination is what the stores of a data directory say of themselves before one of them is opened.
type examination struct {
	root     string
	machines []event.Machine // home, then the shards
	standing []store.Standing
}

// examine refuses a data directory that the broker would refuse, as far as small files tell, and one that lost some of its
// stores (SH-6). A broker opens its stores side by side, and opening changes them: recovery writes, and a store that is
// missing is made anew. What is refused here is refused whole, and stays as it is.
func examine(root string, node event.NodeID, shards int) error {
	x, err := standings(root, shards)
	if err != nil {
		return err
	}
	for _, s := range x.standing {
		if s.Refusal != nil {
			return &Halted{Code: s.Refusal.Code, Text: s.Refusal.Text}
		}
	}
	if home := x.standing[0].Hard; !home.Cluster.IsZero() && home.Node != node {
		return refused("it belongs to broker %d, this is broker %d. Start with --node-id %d, or choose another directory with "+
			"--data", home.Node, node, home.Node)
	}
	if reason, err := x.apart(); err != nil {
		return err
	} else if reason != "" {
		return refused("%s", reason)
	}
	return nil
}

// Apart says why a start would refuse the data directory root though each of its stores may be sound by itself: one is missing, of
// another place, or older than home knows it. "" if nothing is wrong between them, or if one is refused for its own sake: whoever
// inspects that one is told. No broker may have the directory.
func Apart(root string) (string, error) {
	hard, err := homeSays(root)
	if err != nil {
		return "", err
	}
	x, err := standings(root, recorded(hard))
	if err != nil {
		return "", err
	}
	for _, s := range x.standing {
		if s.Refusal != nil {
			return "", nil
		}
	}
	return x.apart()
}

// standings asks home and the shards for theirs.
func standings(root string, shards int) (*examination, error) {
	x := &examination{root: root, machines: []event.Machine{event.MetadataManager}}
	for i := range shards {
		x.machines = append(x.machines, event.Machine{Role: event.RoleShard, Index: uint8(i)})
	}
	for _, m := range x.machines {
		small, err := files.ReadSmall(root, m)
		if err != nil {
			return nil, unreadable(err)
		}
		x.standing = append(x.standing, store.Examine(small))
	}
	return x, nil
}

// apart says what is wrong between stores of which none is refused, "" for nothing.
func (x *examination) apart() (string, error) {
	for _, look := range []func() (string, error){x.missing, x.misplaced, x.outdated} {
		if reason, err := look(); reason != "" || err != nil {
			return reason, err
		}
	}
	return "", nil
}

// homeSays is the hard state of home: zero if the directory was never used, or where it cannot be told. Then the examination says
// why.
func homeSays(root string) (store.Hard, error) {
	small, err := files.ReadSmall(root, event.MetadataManager)
	if err != nil {
		return store.Hard{}, unreadable(err)
	}
	return store.Examine(small).Hard, nil
}

// recorded is how many shards a directory has: one, where it is of a time when there was one.
func recorded(hard store.Hard) int { return max(1, int(hard.Shards)) }

func unreadable(err error) error {
	if errors.Is(err, syscall.ENOTDIR) {
		err = fmt.Errorf("%w. Put back the folder that belongs there, or choose an empty directory with --data", err)
	}
	return fmt.Errorf("read data directory: %w", err)
}

func refused(format string, args ...any) *Halted {
	return &Halted{Code: event.HaltRefused, Text: fmt.Sprintf(format, args...) + ". Nothing in it was changed"}
}

// missing tells that some stores are there and others are not, unless the directory is young: a kill during the very first start may
// have come between their making. Then nothing was ever promised by those that are there.
func (x *examination) missing() (string, error) {
	for i, missing := range x.machines {
		if !x.standing[i].Empty {
			continue
		}
		for j, there := range x.machines {
			if x.standing[j].Empty {
				continue
			}
			if young, err := x.young(there); err != nil {
				return "", err
			} else if !young {
				return fmt.Sprintf("there is no %s, and %s has been used with one. Put back the %s folder that belongs to this data "+
					"directory, or choose an empty directory with --data", folder(missing), folder(there), folder(missing)), nil
			}
		}
	}
	return "", nil
}

// misplaced tells that a shard has a partition that belongs to another one: somebody has swapped their folders, or mounted one of
// another broker. Home would miss what is not where it belongs, and have removed what it does not know there.
func (x *examination) misplaced() (string, error) {
	shards := x.machines[1:]
	for _, m := range shards {
		held, err := files.Held(x.root, m)
		if err != nil {
			return "", unreadable(err)
		}
		for _, tp := range held {
			if owner := (event.Machine{Role: event.RoleShard, Index: metadata.ShardOf(tp, len(shards))}); owner != m {
				return fmt.Sprintf("%s has partition %s, which belongs to %s: folders of shards are swapped, or of another broker. Put back the "+
					"%s folder that belongs to this data directory", folder(m), tp, folder(owner), folder(m)), nil
			}
		}
	}
	return "", nil
}

// outdated tells that a shard is older than home knows it (K-8): what it has acknowledged since would be missing.
func (x *examination) outdated() (string, error) {
	for i := range x.machines[1:] {
		if shard := &x.standing[1+i]; !shard.Empty {
			if reason := broker.OlderShard(&x.standing[0].Hard, &shard.Hard, i); reason != "" {
				return reason, nil
			}
		}
	}
	return "", nil
}

func folder(m event.Machine) string { return event.File{Kind: event.DirStore, Store: m}.Path() }

// young reports whether the store of m holds nothing that another store of its broker must know of: a shard has no
// partition, and the metadata log of home no record but the one that opens each term. It reads the journal, and so does
// only a start that finds half a directory.
func (x *examination) young(m event.Machine) (bool, error) {
	all, err := files.ReadStore(x.root, m)
	if err != nil {
		return false, unreadable(err)
	}
	found := store.Inspect(all)
	for _, f := range found.Findings {
		if f.File.Kind == event.DirJournal { // what it held is not known; of a small file, a slot may not be written yet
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
