package server

import (
	"errors"
	"fmt"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/server/config"
	"github.com/highwater-log/highwater/server/files"
	"github.com/highwater-log/highwater/server/node"
)

// Test for these errors with errors.Is. The text of the returned error has the details and the remedy, and may change.
var (
	// ErrInvalidConfig means that Config.File is unreadable, or that a setting is unknown, malformed or in conflict
	// with another. Start has not touched any directory or port.
	ErrInvalidConfig = errors.New("the configuration is invalid")
	// ErrDirectoryInUse means that another broker, in this process or another, has locked a data directory.
	ErrDirectoryInUse = errors.New("a data directory is in use")
	// ErrDuplicateID means that another process is running with this node.id, or that the data directory is a copy of
	// such a process's. The caller should not start the broker again.
	ErrDuplicateID = errors.New("another broker has this node.id")
	// ErrStorage means that the broker has refused the contents of a data directory, has found acknowledged data
	// missing, or has stopped because a disk failed.
	ErrStorage = errors.New("the storage is unusable")
	// ErrStopped means that a call needs a running broker, but the broker has stopped.
	ErrStopped = errors.New("the broker has stopped")
)

// classifiedError makes an error match a sentinel without changing its text.
type classifiedError struct {
	error
	sentinel error
}

func (e classifiedError) Is(target error) bool { return target == e.sentinel }
func (e classifiedError) Unwrap() error        { return e.error }

// classify adds the sentinel and the advice that apply to an error of package node, which may be nil.
func classify(err error, c *config.Config) error {
	if _, ok := errors.AsType[*files.InUse](err); ok {
		return classifiedError{err, ErrDirectoryInUse}
	}
	h, ok := errors.AsType[*node.Halted](err)
	if !ok {
		return err
	}
	if h.Code == event.HaltDuplicate || h.Code == event.HaltCopy {
		return classifiedError{err, ErrDuplicateID}
	}
	unusable := h.Code == event.HaltLost || h.Code == event.HaltRefused
	if unusable && len(c.Quorum) > 1 {
		err = fmt.Errorf("%w\n%s", err, clusterRecoveryAdvice)
	}
	if unusable || h.Code == event.HaltDisk || h.Restart != nil {
		return classifiedError{err, ErrStorage}
	}
	return err
}

// clusterRecoveryAdvice overrides the store's recovery advice, which assumes a single broker. A restored backup keeps
// its directory ID, so the cluster would still trust it as a voter and ISR member.
const clusterRecoveryAdvice = "This broker is part of a cluster: do not restore it from an older copy, which lacks " +
	"later votes and acknowledged records. A wrong release or setting, or a misplaced disk, needs only the remedy " +
	"above. If another broker has been restored from a snapshot, this directory may have the only copy of some " +
	"records: keep it, and see docs/operating/cluster.md#disks-restored-from-a-snapshot. " +
	"Otherwise, if its data cannot be repaired and `highwater cluster status` shows a " +
	"leader for every partition, move the directory aside and start the broker with the same node ID and an empty " +
	"directory. It will replicate its data from the other brokers. If it has several data directories, replace " +
	"only the affected one: see docs/operating/disks.md"
