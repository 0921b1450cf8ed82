package streams

import (
	"cmp"
	"slices"

	"github.com/highwater-log/highwater/core/event"
)

// Member is what the assignor knows of a member, which is one thread of a process.
type Member struct {
	Process  string
	Tags     []string   // the values of the group's rack tags; all members have equally many
	Previous []event.TP // its last target
	Stored   []event.TP // tasks whose state its process has reported to have on disk
}

// window is the number of candidates that the assignor compares for one task. It keeps the time linear in large groups,
// at the price of a less even distribution of their standby tasks.
const window = 64

// assignor is the state of one call of Assign.
type assignor struct {
	subtopologies []*subtopology
	byKey         map[event.UUID]*subtopology
	threads       []*thread
	processes     []*process
	// Each thread gets an equal part of each subtopology. The tasks that remain are its extras. A thread may have
	// baseExtras of them, and spareExtras further threads may have one more.
	baseExtras, spareExtras int
	nextThread, nextProcess int // see pick
}

type subtopology struct {
	tasks    []task
	stateful bool
	part     int             // active tasks that every thread gets
	extras   int             // tasks beyond those, as far as they are not placed yet
	active   map[*thread]int // the number of active tasks placed so far; never iterated
}

type task struct {
	id          event.TP // as Active
	subtopology *subtopology
	active      *thread
	standbys    []*thread
	wasActive   *thread
	hasState    []*thread // previous holders first, and then those that report state; at most window
}

type thread struct {
	process *process
	active  []*task // in the order of placement, so those with the best reason to be here come first
	extras  int
	load    int // tasks of both roles
	result  []event.TP
}

type process struct {
	threads    []*thread
	tags       []int // equal values have equal numbers, which compare in constant time
	load       int
	nextThread int
}

// Assign returns the tasks of each member as a sorted set, with up to standbys standby tasks for each task that has a
// changelog. The package documentation has the guarantees. As far as balance allows, a task stays where it is, or else
// moves to a process that has its state. A standby goes to a process whose tags differ from those of the other copies.
func (l *Layout) Assign(members []Member, standbys int) [][]event.TP {
	result := make([][]event.TP, len(members))
	if len(members) == 0 {
		return result
	}
	a := newAssignor(l, members)
	a.keepActive()
	for _, s := range a.subtopologies {
		a.placeActive(s)
	}
	a.evenOutExtras()
	a.placeStandbys(min(standbys, len(a.processes)-1))

	a.eachTask(func(t *task) {
		t.active.result = append(t.active.result, t.id)
		for _, th := range t.standbys {
			th.result = append(th.result, As(Standby, t.id))
		}
	})
	for i, th := range a.threads {
		slices.SortFunc(th.result, event.TP.Compare)
		result[i] = th.result
	}
	return result
}

func newAssignor(l *Layout, members []Member) *assignor {
	a := &assignor{byKey: map[event.UUID]*subtopology{}}
	extras := 0
	for i, count := range l.tasks {
		spec := &l.topology.Subtopologies[i]
		key := Key(spec.ID, Active)
		s := &subtopology{
			tasks: make([]task, count), stateful: len(spec.Changelogs) > 0, part: int(count) / len(members),
			extras: int(count) % len(members), active: map[*thread]int{},
		}
		for partition := range count {
			s.tasks[partition] = task{id: event.TP{Topic: key, Partition: partition}, subtopology: s}
		}
		a.subtopologies = append(a.subtopologies, s)
		a.byKey[key] = s
		extras += s.extras
	}
	a.baseExtras = extras / len(members)
	a.spareExtras = extras % len(members)

	byID := map[string]*process{}
	tagNumbers := map[string]int{}
	for _, m := range members {
		p := byID[m.Process]
		if p == nil {
			p = &process{tags: numbered(m.Tags, tagNumbers)}
			byID[m.Process] = p
			a.processes = append(a.processes, p)
		}
		th := &thread{process: p}
		p.threads = append(p.threads, th)
		a.threads = append(a.threads, th)
	}
	for i, m := range members {
		for _, id := range m.Previous {
			if t := a.noteState(id, a.threads[i]); t != nil && RoleOf(id) == Active {
				t.wasActive = a.threads[i]
			}
		}
	}
	for i, m := range members {
		for _, id := range m.Stored {
			a.noteState(id, a.threads[i])
		}
	}
	return a
}

// numbered returns the number of each value. It adds new values to numbers.
func numbered(values []string, numbers map[string]int) []int {
	result := make([]int, len(values))
	for i, value := range values {
		if numbers[value] == 0 {
			numbers[value] = len(numbers) + 1
		}
		result[i] = numbers[value]
	}
	return result
}

// noteState records that th has the state of a task. It returns the task, or nil if that does not exist.
func (a *assignor) noteState(id event.TP, th *thread) *task {
	s := a.byKey[As(Active, id).Topic]
	if s == nil || id.Partition < 0 || int(id.Partition) >= len(s.tasks) {
		return nil
	}
	t := &s.tasks[id.Partition]
	if len(t.hasState) < window {
		t.hasState = append(t.hasState, th)
	}
	return t
}

func (a *assignor) eachTask(f func(*task)) {
	for _, s := range a.subtopologies {
		for i := range s.tasks {
			f(&s.tasks[i])
		}
	}
}

// keepActive places the active tasks that can stay with their thread, and then those whose state a process with room
// has.
func (a *assignor) keepActive() {
	a.eachTask(func(t *task) {
		if t.wasActive != nil && a.hasRoom(t.wasActive, t.subtopology) {
			a.activate(t, t.wasActive)
		}
	})
	a.eachTask(func(t *task) {
		hasRoom := func(th *thread) bool { return a.hasRoom(th, t.subtopology) }
		if i := slices.IndexFunc(t.hasState, hasRoom); t.active == nil && i >= 0 {
			a.activate(t, t.hasState[i])
		}
	})
	for _, s := range a.subtopologies {
		if s.stateful {
			a.keepInProcess(s)
		}
	}
}

// keepInProcess gives the unplaced tasks of s to other threads of the processes that have their state. The threads of a
// process share its state directory.
func (a *assignor) keepInProcess(s *subtopology) {
	hasRoom := func(th *thread) bool { return a.hasRoom(th, s) }
	full := map[*process]bool{} // no thread regains room, so such a process is not searched again
	for i := range s.tasks {
		t := &s.tasks[i]
		for _, holder := range t.hasState {
			p := holder.process
			if t.active != nil || full[p] {
				continue
			}
			if j := slices.IndexFunc(p.threads[:min(window, len(p.threads))], hasRoom); j >= 0 {
				a.activate(t, p.threads[j])
			} else {
				full[p] = true
			}
		}
	}
}

// hasRoom reports whether th can take another active task of s without unbalancing the assignment.
func (a *assignor) hasRoom(th *thread, s *subtopology) bool {
	if s.active[th] != s.part {
		return s.active[th] < s.part
	}
	return s.extras > 0 && (th.extras < a.baseExtras || th.extras == a.baseExtras && a.spareExtras > 0)
}

func (a *assignor) activate(t *task, th *thread) {
	s := t.subtopology
	if s.active[th] == s.part {
		if th.extras == a.baseExtras {
			a.spareExtras--
		}
		th.extras++
		s.extras--
	}
	s.active[th]++
	t.active = th
	th.active = append(th.active, t)
	th.addLoad(1)
}

func (th *thread) addLoad(delta int) {
	th.load += delta
	th.process.load += delta
}

// placeActive places the remaining tasks of s. It keeps s balanced, but may give a thread too many extras.
func (a *assignor) placeActive(s *subtopology) {
	unfilled := a.threads // the threads before these have their part
	for i := range s.tasks {
		t := &s.tasks[i]
		if t.active != nil {
			continue
		}
		for len(unfilled) > 0 && s.part > 0 && s.active[unfilled[0]] >= s.part {
			unfilled = unfilled[1:]
		}
		if len(unfilled) > 0 && s.part > 0 {
			a.activate(t, unfilled[0])
			continue
		}
		lacksExtra := func(th *thread) bool { return s.active[th] == s.part }
		a.activate(t, pick(a.threads, &a.nextThread, lacksExtra, func(x, y *thread) int {
			return cmp.Or(x.extras-y.extras, compareLoad(x.process, y.process))
		}))
	}
}

// pick returns the least of the next window eligible candidates, starting at index *next, which it advances. At least
// one candidate must be eligible.
func pick[T any](candidates []*T, next *int, eligible func(*T) bool, compare func(x, y *T) int) (best *T) {
	for seen, compared := 0, 0; seen < len(candidates) && compared < window; seen++ {
		c := candidates[*next]
		*next = (*next + 1) % len(candidates)
		if !eligible(c) {
			continue
		}
		compared++
		if best == nil || compare(c, best) < 0 {
			best = c
		}
	}
	return best
}

// compareLoad orders processes by their tasks per thread.
func compareLoad(x, y *process) int { return x.load*len(y.threads) - y.load*len(x.threads) }

// evenOutExtras moves active tasks until the threads' extras differ by at most one.
func (a *assignor) evenOutExtras() {
	threads := slices.Clone(a.threads)
	slices.SortStableFunc(threads, func(x, y *thread) int { return y.extras - x.extras })
	total := 0
	for _, th := range threads {
		total += th.extras
	}
	surplus := func(i int) int { // the threads with the most extras keep the spare ones
		if i < total%len(threads) {
			return threads[i].extras - a.baseExtras - 1
		}
		return threads[i].extras - a.baseExtras
	}

	to := 0
	for from := range threads {
		for surplus(from) > 0 {
			for surplus(to) >= 0 {
				to++
			}
			moveExtra(threads[from], threads[to])
		}
	}
}

// moveExtra moves a task of a subtopology in which only from has an extra. There is one, because from has more extras.
func moveExtra(from, to *thread) {
	for i, t := range slices.Backward(from.active) {
		s := t.subtopology
		if s.active[from] <= s.active[to] {
			continue
		}
		from.active = slices.Delete(from.active, i, i+1)
		from.extras--
		from.addLoad(-1)
		s.active[from]--

		t.active = to
		to.active = append(to.active, t)
		to.extras++
		to.addLoad(1)
		s.active[to]++
		return
	}
}

// placeStandbys gives each stateful task n standbys, preferably on threads that have its state and an average load.
func (a *assignor) placeStandbys(n int) {
	total := 0
	a.eachTask(func(t *task) {
		total++
		if t.subtopology.stateful {
			total += n
		}
	})
	maxLoad := (total + len(a.threads) - 1) / len(a.threads)

	a.eachTask(func(t *task) {
		for _, th := range t.hasState {
			wanted := t.subtopology.stateful && len(t.standbys) < n
			if wanted && th.load < maxLoad && t.allows(th.process) && t.sharedTags(th.process) == 0 {
				t.addStandby(th)
			}
		}
	})
	a.eachTask(func(t *task) {
		for t.subtopology.stateful && len(t.standbys) < n {
			p := pick(a.processes, &a.nextProcess, t.allows, func(x, y *process) int {
				return cmp.Or(t.sharedTags(x)-t.sharedTags(y), compareLoad(x, y))
			})
			anyThread := func(*thread) bool { return true }
			t.addStandby(pick(p.threads, &p.nextThread, anyThread, func(x, y *thread) int { return x.load - y.load }))
		}
	})
}

func (t *task) addStandby(th *thread) {
	t.standbys = append(t.standbys, th)
	th.addLoad(1)
}

// allows reports whether p has no copy of t yet.
func (t *task) allows(p *process) bool {
	return t.active.process != p && !slices.ContainsFunc(t.standbys, func(th *thread) bool { return th.process == p })
}

// sharedTags returns how many tag values p has in common with the processes that have a copy of t.
func (t *task) sharedTags(p *process) (n int) {
	for i, value := range p.tags {
		sameValue := func(th *thread) bool { return th.process.tags[i] == value }
		if sameValue(t.active) || slices.ContainsFunc(t.standbys, sameValue) {
			n++
		}
	}
	return n
}
