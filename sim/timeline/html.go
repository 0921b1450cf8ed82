package timeline

import (
	_ "embed" // for the page template
	"fmt"
	"html/template"
	"io"
)

//go:embed page.html
var pageSource string

// maxPageEntries bounds the size of a page.
const maxPageEntries = 2000

// Geometry of the chart, in SVG units. The x axis is the order of entries, not time, because the steps that matter are
// microseconds apart in a run of seconds.
const (
	chartLeft  = 70.0
	chartWidth = 1100.0
	laneHeight = 84.0
	plotBottom = 66.0
	plotHeight = 42.0
	charWidth  = 6.2
	axisTicks  = 10
)

// lane is the chart of one broker.
type lane struct {
	Top                float64
	Bands              []band
	End, HighWatermark string // SVG paths
	Marks              []mark
	Final              *State
}

// band is a period with one role, leader epoch and ISR.
type band struct {
	X, Width    float64
	Role, Label string
}

// Fitted returns as much of the label as the band has room for.
func (b band) Fitted() string {
	if room := int((b.Width - 6) / charWidth); room < len(b.Label) {
		return b.Label[:max(0, room-1)] + "…"
	}
	return b.Label
}

// mark places an entry on the x axis. Row is its index in the table.
type mark struct {
	*Entry
	X   float64
	Row int
}

// WriteHTML writes the timeline as one page that uses no scripts and loads nothing else.
func (t *Timeline) WriteHTML(w io.Writer) error {
	page := struct {
		*Timeline
		Rows, Ticks []mark
		Lanes       []lane
		Drawn       []drawnTrack
		Axis        float64
		Height      float64
		Omitted     int
	}{Timeline: t, Axis: laneHeight*float64(t.Brokers) + t.tracksHeight() + 8}
	entries, highest := t.brief(maxPageEntries), int64(1)
	page.Height, page.Omitted = page.Axis+8, len(t.Entries)-len(entries)
	for i := range entries {
		m := mark{&entries[i], chartLeft + chartWidth*float64(i)/float64(len(entries)), i}
		page.Rows = append(page.Rows, m)
		if i%(len(entries)/axisTicks+1) == 0 {
			page.Ticks = append(page.Ticks, m)
		}
		if m.State != nil && m.Partition == t.Partition {
			highest = max(highest, m.State.End, m.State.HighWatermark)
		}
	}
	for i := range t.Tracks {
		page.Drawn = append(page.Drawn, t.Tracks[i].draw(trackHeight*float64(i), page.Rows))
	}
	for broker := range t.Brokers {
		page.Lanes = append(page.Lanes, t.drawLane(broker, page.Rows, highest))
	}
	return template.Must(template.New("page").Parse(pageSource)).Execute(w, page)
}

func (t *Timeline) tracksHeight() float64 { return trackHeight * float64(len(t.Tracks)) }

// drawLane draws the main partition. The table has the others too.
func (t *Timeline) drawLane(broker int, rows []mark, highest int64) lane {
	l := lane{Top: t.tracksHeight() + laneHeight*float64(broker)}
	step := func(path *string, x float64, offset int64) {
		y := plotBottom - plotHeight*float64(max(0, offset))/float64(highest)
		if *path == "" {
			*path = fmt.Sprintf("M%.1f %.1f", x, y)
		}
		*path += fmt.Sprintf("H%.1fV%.1f", x, y)
	}
	for _, m := range rows {
		switch {
		case m.Broker != broker:
		case m.Kind == KindRecord, m.Kind == KindStorage, m.Kind == KindAudit, m.Kind == KindOperator:
			l.Marks = append(l.Marks, m)
		case m.Partition != "" && m.Partition != t.Partition && m.Kind != KindClient:
		case m.State != nil:
			l.startBand(m.X, m.State.Role, describeRole(m.Partition, m.State))
			step(&l.End, m.X, m.State.End)
			step(&l.HighWatermark, m.X, m.State.HighWatermark)
			l.Final = m.State
		case m.Kind == KindDown, m.Kind == KindUp:
			l.startBand(m.X, string(m.Kind), m.Text)
		case m.Kind == KindFault, m.Involved, m.Kind == KindClient && m.Partition != "":
			l.Marks = append(l.Marks, m)
		}
	}
	if l.Final != nil {
		step(&l.End, chartLeft+chartWidth, l.Final.End)
		step(&l.HighWatermark, chartLeft+chartWidth, l.Final.HighWatermark)
	}
	return l
}

// startBand ends the current band at x, unless it has the same label.
func (l *lane) startBand(x float64, role, label string) {
	if n := len(l.Bands); n > 0 {
		if l.Bands[n-1].Label == label {
			return
		}
		l.Bands[n-1].Width = x - l.Bands[n-1].X
	}
	l.Bands = append(l.Bands, band{x, chartLeft + chartWidth - x, role, label})
}
