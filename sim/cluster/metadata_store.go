package cluster

import (
	"github.com/highwater-log/highwater/core/broker/metastore"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/store"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/disk"
)

// metadataCopies is what a node's disk holds for package metastore, besides the current store.
type metadataCopies struct {
	dir         metastore.Dir // without Current
	setAside    *disk.Detached
	replacement metastore.Replacement // of this incarnation
}

// placeMetadata carries out the core's choice of a metadata store, before a boot of a node that has set one aside.
func (n *node) placeMetadata() {
	m := &n.dirs.metadata
	m.replacement = metastore.Replacement{}
	if m.setAside == nil || n.swapped != nil {
		return
	}
	dir := m.dir
	if len(n.disk.List(event.File{Kind: event.DirStore, Store: event.MetadataManager})) > 0 {
		dir.Current = n.examineMetadata()
	}
	options := metastore.Options{HasShards: true, Retry: n.dirs.reopen.next.RetryMetadata}
	p, err := metastore.Place([]metastore.Dir{dir}, options)
	if err != nil {
		n.cl.Failf(property.UnexpectedHalt, "the broker cannot choose a metadata store: %v", err)
	}
	for _, step := range p.Steps {
		n.changeMetadata(step.Action)
	}
	m.replacement = p.Replacement
}

func (n *node) examineMetadata() *store.Examination {
	return new(store.Examine(readControlFiles(n.disk, event.MetadataManager)))
}

// changeMetadata applies an action to the disk of a node that is down.
func (n *node) changeMetadata(action metastore.Action) {
	switch m := &n.dirs.metadata; action {
	case metastore.SetAside:
		n.dirs.lostMetadata = true
		m.dir.SetAside = n.examineMetadata()
		m.setAside = n.disk.Detach(event.MetadataManager)
	case metastore.Delete:
		n.disk.Detach(event.MetadataManager)
	case metastore.Restore:
		n.cl.Hit("world/metadata-restored")
		n.disk.Detach(event.MetadataManager) // An empty directory may be left.
		n.disk.Attach(m.setAside)
		*m = metadataCopies{}
	case metastore.Mark:
		m.dir.Marked = true
	}
}
