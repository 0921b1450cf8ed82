package files

import (
	"container/list"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"

	"golang.org/x/sys/unix"

	"github.com/highwater-log/highwater/core/event"
)

// Handle is an open file. FD is valid from Acquire or Cached to Release.
type Handle struct {
	FD   int
	file event.File
	refs int           // one per user, plus one while cached
	elem *list.Element // LRU position; nil once removed from the cache
}

// cache is an LRU cache of open files. mu is never held across a blocking system call.
type cache struct {
	mu    sync.Mutex
	open  map[event.File]*Handle
	byDir map[event.File]map[*Handle]bool
	lru   *list.List // of *Handle, least recently used first
	limit int
}

func (c *cache) init(limit int) {
	c.open = make(map[event.File]*Handle)
	c.byDir = make(map[event.File]map[*Handle]bool)
	c.lru = list.New()
	c.limit = limit
}

// Acquire returns a handle for f, opening the file if it is not cached. If create is set, a missing file is created.
// The caller must Release the handle.
func (d *Dir) Acquire(f event.File, create bool) (*Handle, error) {
	if h := d.cache.get(f); h != nil {
		return h, nil
	}
	flags := d.mode.openFlags()
	if create {
		flags |= unix.O_CREAT
	}
	fd, err := openRetry(d.Path(f), flags)
	if err != nil {
		return nil, fmt.Errorf("open %s: %w", f.Path(), err)
	}
	return d.cache.add(&Handle{FD: fd, file: f}), nil
}

// Cached is a non-blocking Acquire. It returns nil if f is not already open.
func (d *Dir) Cached(f event.File) *Handle { return d.cache.get(f) }

// Descriptor returns h.FD.
func (h *Handle) Descriptor() int { return h.FD }

func openRetry(path string, flags int) (int, error) {
	for {
		if fd, err := unix.Open(path, flags, filePerm); err != unix.EINTR {
			return fd, err
		}
	}
}

// Release drops the caller's reference to h.
func (d *Dir) Release(h *Handle) { closeAll(d.cache.unref(h)) }

// ReleaseAsync is a non-blocking Release. It closes the file in the background, because the last close of a removed
// file frees its blocks and can be slow.
func (d *Dir) ReleaseAsync(h *Handle) {
	if last := d.cache.unref(h); len(last) > 0 {
		d.closing.Go(func() { closeAll(last) })
	}
}

// Invalidate removes f, or the files below it, from the cache; each is closed once its users release it. The zero File
// is the data directory. Call it before renaming or removing a path.
func (d *Dir) Invalidate(f event.File) { d.cache.invalidate(f) }

// CloseIdle closes the less recently used half of the cached files, to free descriptors.
func (d *Dir) CloseIdle() {
	d.cache.mu.Lock()
	cold := d.cache.evict(len(d.cache.open) / 2)
	d.cache.mu.Unlock()
	closeAll(cold)
}

func (c *cache) get(f event.File) *Handle {
	c.mu.Lock()
	defer c.mu.Unlock()
	h := c.open[f]
	if h != nil {
		h.refs++
		c.lru.MoveToBack(h.elem)
	}
	return h
}

// add caches and returns h. If another goroutine opened the same file first, add closes h and returns the cached
// handle.
func (c *cache) add(h *Handle) *Handle {
	c.mu.Lock()
	if first := c.open[h.file]; first != nil {
		first.refs++
		c.mu.Unlock()
		closeAll([]*Handle{h})
		return first
	}
	h.refs = 2
	h.elem = c.lru.PushBack(h)
	c.open[h.file] = h
	dir := h.file.Dir()
	if c.byDir[dir] == nil {
		c.byDir[dir] = map[*Handle]bool{}
	}
	c.byDir[dir][h] = true
	cold := c.evict(c.limit)
	c.mu.Unlock()
	closeAll(cold)
	return h
}

// evict removes the least recently used idle handles until the cache is within limit. The cache exceeds the limit
// if all handles are in use.
func (c *cache) evict(limit int) []*Handle {
	var cold []*Handle
	for at := c.lru.Front(); at != nil && len(c.open) > limit; {
		h := at.Value.(*Handle)
		at = at.Next()
		if h.refs == 1 {
			c.remove(h)
			cold = append(cold, h)
		}
	}
	return cold
}

// remove takes h out of the cache and drops the cache's reference.
func (c *cache) remove(h *Handle) {
	c.lru.Remove(h.elem)
	delete(c.open, h.file)
	dir := h.file.Dir()
	delete(c.byDir[dir], h)
	if len(c.byDir[dir]) == 0 {
		delete(c.byDir, dir)
	}
	h.elem = nil
	h.refs--
}

// unref drops one reference and returns h if it must now be closed.
func (c *cache) unref(h *Handle) []*Handle {
	c.mu.Lock()
	defer c.mu.Unlock()
	h.refs--
	if h.refs == 0 {
		return []*Handle{h}
	}
	return nil
}

// invalidate searches only for the few directories that have subdirectories, because retention and the deletion of
// topics call it for each segment and partition.
func (c *cache) invalidate(f event.File) {
	c.mu.Lock()
	found := slices.Collect(maps.Keys(c.byDir[f]))
	switch f.Kind {
	case event.FileNone, event.DirStore, event.DirTopics:
		for dir, handles := range c.byDir {
			if isBelow(dir, f) {
				found = slices.AppendSeq(found, maps.Keys(handles))
			}
		}
	default:
		if h := c.open[f]; h != nil {
			found = append(found, h)
		}
	}
	var unused []*Handle
	for _, h := range found {
		c.remove(h)
		if h.refs == 0 {
			unused = append(unused, h)
		}
	}
	c.mu.Unlock()
	closeAll(unused)
}

// isBelow reports whether f is a descendant of outer.
func isBelow(f, outer event.File) bool {
	return f.Kind != event.FileNone && (f.Dir() == outer || isBelow(f.Dir(), outer))
}

// closeAll closes the handles. Errors are only logged, since a failed write or sync has already reported them.
func closeAll(handles []*Handle) {
	for _, h := range handles {
		if err := unix.Close(h.FD); err != nil {
			slog.Warn("cannot close file", "file", h.file.Path(), "error", err)
		}
	}
}
