package conform

import (
	"bytes"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/highwater-log/highwater/core/event"
)

type sector = [event.SectorSize]byte

// versions holds all states of a value. floor indexes the oldest one that a power loss may revert to.
type versions[S comparable] struct {
	states []S
	floor  int
}

func newVersions[S comparable](s S) versions[S] { return versions[S]{states: []S{s}} }
func (p *versions[S]) now() S                   { return p.states[len(p.states)-1] }
func (p *versions[S]) allowed() []S             { return p.states[p.floor:] }
func (p *versions[S]) mark() int                { return len(p.states) }
func (p *versions[S]) synced(mark int)          { p.floor = max(p.floor, mark-1) }
func (p *versions[S]) add(s S, f bool)          { p.states = append(p.states, s); p.markDurableIf(f) }
func (p *versions[S]) markDurableIf(fixed bool) {
	if fixed {
		p.floor = len(p.states) - 1
	}
}

// node is a file or directory, independent of its name.
type node struct {
	dir     bool
	sizes   versions[int64]
	sectors []versions[sector]

	now   map[string]*node // volatile directory entries
	base  map[string]*node // durable directory entries
	turns [][]change       // unsynced changes by turn; unordered within a turn
}

// change atomically removes a name from a directory, adds one, or both.
type change struct {
	removed, added string
	to             *node
}

func (c change) apply(names map[string]*node) {
	if c.removed != "" {
		delete(names, c.removed)
	}
	if c.to != nil {
		names[c.added] = c.to
	}
}

// checker computes the states that a power loss may leave. The caller records submissions and completions turn by
// turn. The operations of one turn are concurrent and independent.
type checker struct {
	root *node
	turn int
}

func newChecker() *checker { return &checker{root: newNode(true)} }

func newNode(dir bool) *node {
	n := &node{dir: dir, sizes: newVersions[int64](0)}
	if dir {
		n.now, n.base = map[string]*node{}, map[string]*node{}
	}
	return n
}

// change applies c and records it as unsynced in turn.
func (n *node) change(turn int, c change) {
	for len(n.turns) < turn {
		n.turns = append(n.turns, nil)
	}
	n.turns[turn-1] = append(n.turns[turn-1], c)
	c.apply(n.now)
}

// syncBefore makes the directory changes of all earlier turns durable.
func (n *node) syncBefore(turn int) {
	for i := range min(len(n.turns), turn-1) {
		for _, c := range n.turns[i] {
			c.apply(n.base)
		}
		n.turns[i] = nil
	}
}

func (c *checker) find(f event.File) *node {
	n := c.root
	if f.Kind == event.FileNone {
		return n
	}
	for name := range strings.SplitSeq(f.Path(), "/") {
		if n == nil || !n.dir {
			return nil
		}
		n = n.now[name]
	}
	return n
}

// sync records the state that a sync covers, as of its submission.
type sync struct {
	sizes, sectors map[*node][]int
	dirs           []*node
	turn           int
}

func (c *checker) beginTurn() { c.turn++ }

// submit must be called for e before any operation of its turn completes. Pass the result to done.
func (c *checker) submit(e *event.Effect) *sync {
	s := &sync{sizes: map[*node][]int{}, sectors: map[*node][]int{}, turn: c.turn}
	switch e.Op {
	case event.OpSyncFile:
		s.content(c.find(e.File))
	case event.OpSyncDir:
		for f := e.File; ; f = f.Dir() {
			s.dirs = append(s.dirs, c.find(f))
			if f.Kind == event.FileNone {
				break
			}
		}
	case event.OpSyncFs:
		s.tree(c.root)
	}
	return s
}

func (s *sync) content(n *node) {
	if n == nil || n.dir {
		return
	}
	s.sizes[n] = []int{n.sizes.mark()}
	for i := range n.sectors {
		s.sectors[n] = append(s.sectors[n], n.sectors[i].mark())
	}
}

func (s *sync) tree(n *node) {
	s.content(n)
	if n.dir {
		s.dirs = append(s.dirs, n)
		for _, child := range n.now {
			s.tree(child)
		}
	}
}

func (s *sync) done() {
	for n, mark := range s.sizes {
		n.sizes.synced(mark[0])
		for i, m := range s.sectors[n] {
			n.sectors[i].synced(m)
		}
	}
	for _, n := range s.dirs {
		if n != nil {
			n.syncBefore(s.turn)
		}
	}
}

// done records that e succeeded. Reads and rejected operations change nothing and need not be recorded.
func (c *checker) done(e *event.Effect, s *sync) { c.apply(e, s, true) }

// unknown records that e failed or was in flight at the power loss, so that any part of it may have taken effect.
func (c *checker) unknown(e *event.Effect) { c.apply(e, nil, false) }

func (c *checker) apply(e *event.Effect, s *sync, succeeded bool) {
	n := c.find(e.File)
	switch e.Op {
	case event.OpSyncFile, event.OpSyncDir, event.OpSyncFs:
		if succeeded {
			s.done()
		}
		return
	case event.OpCreateFile:
		c.create(e.File)
		return
	}
	if n == nil {
		return // the operation fails with not-found
	}
	switch e.Op {
	case event.OpWriteFile:
		n.write(e.Offset, e.Data, e.Durable && succeeded)
	case event.OpTruncateFile:
		n.truncate(e.Length)
	case event.OpAllocateFile:
		if e.Length > n.sizes.now() {
			n.sizes.add(e.Length, false)
		}
	case event.OpRenameFile:
		if e.File != *e.RenameTo {
			dir := c.find(e.File.Dir())
			dir.change(c.turn, change{removed: path.Base(e.File.Path()), added: path.Base(e.RenameTo.Path()), to: n})
		}
	case event.OpRemoveFile:
		c.removeChildren(n)
		c.find(e.File.Dir()).change(c.turn, change{removed: path.Base(e.File.Path())})
	}
}

func (c *checker) create(f event.File) {
	if c.find(f) != nil {
		return
	}
	c.create(f.Dir())
	c.find(f.Dir()).change(c.turn, change{added: path.Base(f.Path()), to: newNode(f.IsDir())})
}

// removeChildren empties a directory. All removals belong to one turn, so they are unordered.
func (c *checker) removeChildren(n *node) {
	for _, name := range slices.Sorted(maps.Keys(n.now)) {
		c.removeChildren(n.now[name])
		n.change(c.turn, change{removed: name})
	}
}

func (n *node) sector(i int) *versions[sector] {
	for len(n.sectors) <= i {
		n.sectors = append(n.sectors, newVersions(sector{}))
	}
	return &n.sectors[i]
}

func (n *node) write(off int64, data []byte, durable bool) {
	for i := 0; i < len(data); i += event.SectorSize {
		n.sector(int(off)/event.SectorSize+i/event.SectorSize).add(sector(data[i:]), durable)
	}
	if end := off + int64(len(data)); end > n.sizes.now() {
		n.sizes.add(end, false)
	}
	if durable { // the size becomes durable only up to the end of the write
		for i := range n.sizes.allowed() {
			n.sizes.allowed()[i] = max(n.sizes.allowed()[i], off+int64(len(data)))
		}
	}
}

func (n *node) truncate(length int64) {
	for i := int(length / event.SectorSize); i < len(n.sectors); i++ {
		was := n.sectors[i].now()
		cut := was
		clear(cut[max(0, length-int64(i)*event.SectorSize):])
		if cut != was {
			n.sectors[i].add(cut, false)
		}
	}
	n.sizes.add(length, false)
}

// tree is the state found after a power loss: a file's contents or a directory's entries.
type tree struct {
	bytes []byte
	names map[string]*tree
}

// check returns why found is not a valid outcome of a power loss, or "" if it is.
func (c *checker) check(found *tree) string { return c.root.check("", found) }

func (n *node) check(at string, found *tree) string {
	if n.dir != (found.names != nil) {
		return fmt.Sprintf("%s has the wrong type (file or directory)", at)
	}
	if !n.dir {
		return n.checkFile(at, found.bytes)
	}
	reason, near := "", false
	for _, names := range n.outcomes() {
		if !slices.Equal(slices.Sorted(maps.Keys(names)), slices.Sorted(maps.Keys(found.names))) {
			if !near {
				reason = fmt.Sprintf("%s/ holds %v, allowed %s",
					at, slices.Sorted(maps.Keys(found.names)), n.allowedNames())
			}
			continue
		}
		bad := ""
		for name, child := range names {
			if bad == "" {
				bad = child.check(at+"/"+name, found.names[name])
			}
		}
		if bad == "" {
			return ""
		}
		reason, near = bad, true
	}
	return reason
}

// outcomes returns all listings that a power loss may leave: the durable entries, a prefix of the turns, and any
// subset of the next turn.
func (n *node) outcomes() (all []map[string]*node) {
	names := maps.Clone(n.base)
	all = append(all, maps.Clone(names))
	for _, turn := range n.turns {
		for subset := 1; subset < 1<<len(turn); subset++ {
			part := maps.Clone(names)
			for i, c := range turn {
				if subset>>i&1 == 1 {
					c.apply(part)
				}
			}
			all = append(all, part)
		}
		for _, c := range turn {
			c.apply(names)
		}
	}
	return all
}

func (n *node) allowedNames() string {
	var out []string
	for _, names := range n.outcomes() {
		if s := fmt.Sprint(slices.Sorted(maps.Keys(names))); !slices.Contains(out, s) {
			out = append(out, s)
		}
	}
	return strings.Join(out, " ")
}

func (n *node) checkFile(at string, p []byte) string {
	if !n.allowsSize(int64(len(p))) {
		return fmt.Sprintf("%s has %d bytes, allowed %v", at, len(p), n.sizes.allowed())
	}
	for i := 0; i < len(p); i += event.SectorSize {
		s := p[i:min(i+event.SectorSize, len(p))]
		open := []sector{{}}
		if i/event.SectorSize < len(n.sectors) {
			open = n.sectors[i/event.SectorSize].allowed()
		}
		if !slices.ContainsFunc(open, func(allowed sector) bool { return bytes.Equal(allowed[:len(s)], s) }) {
			var want []string
			for _, allowed := range open {
				want = append(want, runLengths(allowed[:]))
			}
			return fmt.Sprintf("%s sector %d (of %d bytes) holds %s, allowed %q",
				at, i/event.SectorSize, len(p), runLengths(s), want)
		}
	}
	return ""
}

// allowsSize reports whether size is one that the file had since its last sync, or a block boundary within an
// extension.
func (n *node) allowsSize(size int64) bool {
	open := n.sizes.allowed()
	for i, s := range open {
		if s == size || i > 0 && open[i-1] < size && size < s && size%event.BlockSize == 0 {
			return true
		}
	}
	return false
}

// collectStates adds every allowed sector state, size and listing to set. It does not descend into directories with
// unsynced changes.
func (n *node) collectStates(at string, set map[string]bool) map[string]bool {
	if !n.dir {
		longest := slices.Max(n.sizes.allowed())
		for _, size := range n.sizes.allowed() {
			set[fmt.Sprintf("%s: %d bytes", at, size)] = true
		}
		for i := range n.sectors {
			if int64(i+1)*event.SectorSize > longest {
				break
			}
			for _, s := range n.sectors[i].allowed() {
				set[fmt.Sprintf("%s: sector %d %s", at, i, runLengths(s[:]))] = true
			}
		}
		return set
	}
	unsynced := false
	for _, turn := range n.turns {
		unsynced = unsynced || len(turn) > 0
	}
	names := maps.Clone(n.base)
	set[fmt.Sprintf("%s: %v", at, slices.Sorted(maps.Keys(names)))] = true
	for _, turn := range n.turns {
		for _, c := range turn {
			c.apply(names) // in completion order, which the simulated disk preserves
			set[fmt.Sprintf("%s: %v", at, slices.Sorted(maps.Keys(names)))] = true
		}
	}
	if !unsynced {
		for name, child := range n.base {
			child.collectStates(at+"/"+name, set)
		}
	}
	return set
}

// removeSeenStates removes from set the states that occur in l.
func (l *tree) removeSeenStates(at string, set map[string]bool) {
	if l.names == nil {
		delete(set, fmt.Sprintf("%s: %d bytes", at, len(l.bytes)))
		for i := 0; i+event.SectorSize <= len(l.bytes); i += event.SectorSize {
			delete(set,
				fmt.Sprintf("%s: sector %d %s", at, i/event.SectorSize, runLengths(l.bytes[i:i+event.SectorSize])))
		}
		return
	}
	delete(set, fmt.Sprintf("%s: %v", at, slices.Sorted(maps.Keys(l.names))))
	for name, child := range l.names {
		child.removeSeenStates(at+"/"+name, set)
	}
}
