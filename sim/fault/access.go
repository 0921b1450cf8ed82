package fault

import "github.com/highwater-log/highwater/core/event"

// Actions that keep a broker from files which are intact. Fault.Seed selects the files and the operations.
const (
	// DoDenyAccess makes operations end with event.StatusInaccessible for a while. All extends it to every node.
	DoDenyAccess = "deny-access"
	// DoUnreadableStart kills every node of a cluster. At the next boot, reads of the metadata store get I/O errors.
	DoUnreadableStart = "unreadable-start"
)

// addAccessErrors adds errors that pass, and that say nothing about the data.
func (g *generator) addAccessErrors() {
	if g.OneIn(2) {
		g.add(Fault{
			Do: DoDenyAccess, Seed: g.Next(), For: event.Time(g.LogBetween(10, 2000)) * event.Millisecond,
			All: g.OneIn(3), On: Trigger{Point: AtEvent, Nth: g.within(g.want.Events/2, 0, 1)},
		})
	}
	if g.nodes > 1 && g.OneIn(3) {
		g.add(Fault{
			Do: DoUnreadableStart, Seed: g.Next(), For: event.Time(g.LogBetween(1, 100)) * event.Millisecond,
			All: true, On: Trigger{Point: AtEvent, Nth: 600 + g.within(g.want.Events/2, 0, 1)},
		})
	}
}
