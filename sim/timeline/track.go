package timeline

import (
	"slices"
	"sort"

	"github.com/highwater-log/highwater/core/event"
)

// trackHeight is in SVG units.
const trackHeight = 36.0

// Track is a row of the chart for something other than a broker, such as a client or a fault.
type Track struct {
	Name    string
	Caption string   // is drawn in full, however short the periods are
	Periods []Period // in order
	Events  []uint64 // the sorted Event of each entry that gets a mark
}

// Period is a time in which the subject of a Track has one state.
type Period struct {
	From, To event.Time // To is event.Never if it has not ended
	Kind     Kind       // KindUp, KindDown or KindFault
	Label    string
}

// drawnTrack is the chart of a Track.
type drawnTrack struct {
	lane
	Name, ShortName, Caption string
}

func (t *Track) draw(top float64, rows []mark) drawnTrack {
	const minWidth, maxName = 4, 10
	x := func(at event.Time) float64 {
		if i := sort.Search(len(rows), func(i int) bool { return rows[i].Time >= at }); i < len(rows) {
			return rows[i].X
		}
		return chartLeft + chartWidth
	}
	d := drawnTrack{lane{Top: top}, t.Name, t.Name, t.Caption}
	if name := []rune(t.Name); len(name) > maxName { // The names of instances tend to differ at the end.
		d.ShortName = string(name[:maxName-4]) + "…" + string(name[len(name)-2:])
	}
	for _, p := range t.Periods {
		d.Bands = append(d.Bands, band{x(p.From), max(minWidth, x(p.To)-x(p.From)), string(p.Kind), p.Label})
	}
	for _, m := range rows {
		if _, found := slices.BinarySearch(t.Events, m.Event); found {
			d.Marks = append(d.Marks, m)
		}
	}
	return d
}
