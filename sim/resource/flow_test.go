package resource

import (
	"slices"
	"testing"

	"github.com/highwater-log/highwater/core/event"
)

const (
	ms   = event.Millisecond
	rate = 12_000_000
)

func newLink(rate int64) *Link { return &Link{Rate: rate, Queue: 20 * ms} }

// saturate lets the flows send for 20 s. It returns their rates, and the number of runs.
func saturate(flows ...*Flow) (rates []int, runs int) {
	rates = make([]int, len(flows))
	due := make([]event.Time, len(flows))
	for now := event.Time(0); now < 20*event.Second; now = slices.Min(due) {
		i := slices.Index(due, now)
		n, at := flows[i].Send(now, maxBuffer)
		if n == 0 {
			due[i] = at
			continue
		}
		rates[i] += n / 20
		runs++
	}
	return rates, runs
}

func TestFlow_Rates(t *testing.T) {
	near, far := Path{Delay: ms}, Path{Delay: 35 * ms}
	flow := func(from, to *Link, p Path) *Flow { return NewFlow(from, to, &p, 1) }
	a, b, c, d := newLink(rate), newLink(rate), newLink(rate), newLink(rate)
	for _, test := range []struct {
		name  string
		flows []*Flow
		want  []int
	}{
		{"long path", []*Flow{flow(newLink(rate), newLink(rate), far)}, []int{rate}},
		{"one sender", []*Flow{flow(a, &Link{}, near), flow(a, newLink(rate), near)}, []int{rate / 2, rate / 2}},
		{"one receiver", []*Flow{flow(&Link{}, b, near), flow(newLink(rate), b, near)}, []int{rate / 2, rate / 2}},
		{"both directions", []*Flow{flow(c, &Link{}, near), flow(&Link{}, c, near)}, []int{rate, rate}},
		{"slow receiver", []*Flow{flow(d, newLink(rate/10), near), flow(d, &Link{}, near)},
			[]int{rate / 10, rate * 0.9}},
		{"narrow path", []*Flow{flow(newLink(rate), &Link{}, Path{Narrowest: *newLink(rate / 4)})}, []int{rate / 4}},
		{"socket buffer", []*Flow{flow(&Link{}, &Link{}, far)}, []int{maxBuffer * 1000 / 70}},
	} {
		got, _ := saturate(test.flows...)
		for i, want := range test.want {
			if got[i] < want*95/100 || got[i] > want*105/100 {
				t.Errorf("%s: flow %d got %d bytes per second, want %d within 5%%", test.name, i, got[i], want)
			}
		}
	}
}

func TestFlow_SmallMessageWaitsInFullQueue(t *testing.T) {
	link, path := newLink(rate), &Path{}
	if _, runs := saturate(NewFlow(link, &Link{}, path, 0), NewFlow(link, &Link{}, path, 0)); runs > 20*12*40 {
		t.Errorf("240 MB took %d runs, want at most 40 for each MB", runs)
	}
	_, at := NewFlow(link, &Link{}, path, 0).Send(20*event.Second, 100)
	if wait := at - 20*event.Second; wait < 15*ms || wait > 21*ms {
		t.Errorf("the message waited for %d ms, want about 20", wait/ms)
	}
}

// The reference is the formula of Mathis et al. (1997): 1.22 packets per round trip over the square root of the loss.
func TestFlow_Loss(t *testing.T) {
	const want = packetSize * 50 * 122 / 10
	got, _ := saturate(NewFlow(newLink(rate), &Link{}, &Path{Delay: 10 * ms, Loss: 10_000}, 1))
	if got[0] < want/2 || got[0] > want*3/2 {
		t.Errorf("got %d bytes per second with 1%% loss, want %d within 50%%", got[0], want)
	}
}

func TestFlow_MTU(t *testing.T) {
	path := &Path{MTU: 1400}
	f := NewFlow(&Link{}, &Link{}, path, 0)
	small, _ := f.Send(0, 1400)
	large, retryAt := f.Send(0, 1401)
	path.MTU = 0
	repaired, _ := f.Send(retryAt, 1401)
	if small != 1400 || large != 0 || repaired != 1401 {
		t.Errorf("sent %d, %d and %d bytes, want 1400, 0 and 1401", small, large, repaired)
	}
}

func TestDisk(t *testing.T) {
	d := Disk{Rate: 1_000_000, Operations: 100}
	got := []event.Time{d.Submit(0, 50_000), d.Submit(0, 1), d.Submit(100*ms, 1)}
	if want := []event.Time{50 * ms, 60 * ms, 110 * ms}; !slices.Equal(got, want) {
		t.Errorf("the operations end at %v, want %v", got, want)
	}
}
