package damage

import (
	"context"
	"errors"
	"fmt"
	"hash/maphash"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/highwater-log/highwater/server/systest/harness/ledger"
	"github.com/highwater-log/highwater/server/systest/harness/process"
)

// verdict is what a harm came to. They are ordered: what is behind is worse.
type verdict string

const (
	harmless verdict = "harmless"
	named    verdict = "named"
	refused  verdict = "refused"
	beyond   verdict = "beyond one node"
	wrong    verdict = "WRONG"
)

var verdicts = []verdict{harmless, named, refused, beyond, wrong}

func (v verdict) worse(than verdict) bool {
	return slices.Index(verdicts, v) > slices.Index(verdicts, than)
}

// result is a row of the page.
type result struct {
	verdict verdict
	verify  string // what `log verify` says of the directory before anything starts on it
	told    string // what the broker says
	clients string // what they get
}

// trial is one row in the making.
type trial struct {
	*past
	broker *process.Broker
	books  []*ledger.Ledger
	result
}

// try starts a broker on a harmed directory, and judges.
func (p *past) try(t *testing.T, data string) result {
	t.Helper()
	x := &trial{past: p, result: result{verdict: harmless}}
	x.verify = verify(t, data)
	before := tree(t, data)
	if !x.start(t, data) {
		if m := store.FindStringSubmatch(x.broker.Told()); m != nil && below(before, m[1]) != below(tree(t, data), m[1]) {
			x.fail("it says that nothing was changed in " + m[1])
		}
		return x.result
	}
	for _, l := range []*ledger.Ledger{p.small, p.large} {
		fork, err := l.Fork(x.broker.Address, 2)
		if err != nil {
			t.Fatal(err)
		}
		defer fork.Close()
		x.books = append(x.books, fork)
	}
	first := x.survey(t)
	if x.verdict == wrong {
		return x.result
	}
	x.clients = first.String()
	x.hear(first)
	x.append(t, first)
	if x.broker.Ended() {
		t.Logf("it ended:\n%s", x.broker.Told())
		x.fail("the broker ends under its clients")
		return x.result
	}
	x.broker.End()
	if !x.start(t, data) {
		x.fail("the second start fails: " + x.told)
		return x.result
	}
	if second := x.survey(t); second.missing > first.missing {
		x.fail("after a second start clients get " + second.String())
	}
	return x.result
}

// fail is the worst that can be said.
func (x *trial) fail(reason string) {
	x.verdict, x.clients = wrong, reason
}

// start starts the broker, and reports whether it answers. Where it does not, the verdict and what it said are noted.
func (x *trial) start(t *testing.T, data string) bool {
	t.Helper()
	for {
		x.broker = x.past.broker(t, data)
		x.broker.Launch(t)
		up, err := x.broker.Settle(patience)
		if err != nil {
			t.Fatal(err)
		}
		if up {
			return true
		}
		x.broker.End()
		said := x.broker.Told()
		if strings.Contains(said, "address already in use") {
			continue // somebody was faster
		}
		x.told = reason(said)
		if x.verdict = refused; x.told == "" {
			t.Logf("it ended:\n%s", said)
			x.fail("it ends without a reason")
		}
		return false
	}
}

var (
	refusal = regexp.MustCompile(`(?m)^highwater: (.*?)(?:\. .*)?$`)
	store   = regexp.MustCompile(`the data in (\S+) cannot be used.* Nothing in it was changed`)
	naming  = regexp.MustCompile(`msg="damage found.* why="?([^"\n]*)`)
	numbers = regexp.MustCompile(`[0-9a-f]{8}[0-9a-f-]{8,}|[0-9]+`)
)

// reason is why a broker did not start, without numbers that differ from run to run; "" where it did not say.
func reason(said string) string {
	m := refusal.FindStringSubmatch(said)
	if m == nil || strings.Contains(said, "goroutine ") || strings.Contains(said, "broken law") {
		return ""
	}
	return numbers.ReplaceAllString(m[1], "n")
}

// got is what clients get.
type got struct {
	read, missing  int
	broken, all    int // partitions
	silent, wrong  string
	whole          [][]int // by ledger: the partitions that gave everything
	afterAppending int     // partitions that gave everything, and take no appends
}

func (g *got) String() string {
	switch {
	case g.wrong != "":
		return g.wrong
	case g.silent != "":
		return g.silent
	case g.missing == 0 && g.afterAppending == 0:
		return "everything"
	case g.missing == 0:
		return fmt.Sprintf("everything; %d of %d partitions take no appends", g.afterAppending, g.all)
	}
	return fmt.Sprintf("%d of %d records, %d of %d partitions whole; else KAFKA_STORAGE_ERROR", g.read, g.read+g.missing, g.all-g.broken, g.all)
}

// survey reads everything, and judges what it gets.
func (x *trial) survey(t *testing.T) *got {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	g := &got{}
	for _, l := range x.books {
		shelves, err := l.Survey(ctx, x.broker.Address)
		if err != nil {
			t.Errorf("%v\n%s", err, x.broker.Told())
			x.fail("clients get no answer")
			return g
		}
		var whole []int
		for _, s := range shelves {
			g.all++
			g.read, g.missing = g.read+s.Read, g.missing+s.Missing
			if s.Wrong != "" {
				t.Log(s.Wrong)
				g.wrong = "bytes that belong elsewhere"
			}
			if s.Missing == 0 && s.Refused == nil {
				whole = append(whole, s.Partition)
				continue
			}
			g.broken++
			if s.Silent() {
				t.Logf("partition %d: %d are missing, and reading ended with %v", s.Partition, s.Missing, s.Refused)
				g.silent = "acknowledged records are missing without a word"
			}
		}
		g.whole = append(g.whole, whole)
	}
	switch {
	case g.wrong != "" || g.silent != "":
		x.fail(g.String())
	case g.missing > 0 && x.verdict == harmless:
		x.verdict = named
	}
	return g
}

// hear waits for the line that names what clients miss.
func (x *trial) hear(g *got) {
	if x.verdict != named {
		return
	}
	if x.broker.Hear(patience, "damage found") == "" {
		x.fail("clients are refused, and the broker's log does not say why")
		return
	}
	var reasons []string
	for _, m := range naming.FindAllStringSubmatch(x.broker.Told(), -1) {
		reasons = append(reasons, numbers.ReplaceAllString(m[1], "n"))
	}
	slices.Sort(reasons)
	x.told = strings.Join(slices.Compact(reasons), "; ")
}

// append sends a record to every partition that is whole: it must be there after the next start.
func (x *trial) append(t *testing.T, g *got) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	for i, whole := range g.whole {
		for _, partition := range whole {
			if err := x.books[i].Append(ctx, partition); err != nil {
				t.Log(err)
				g.afterAppending++
			}
		}
	}
	if g.afterAppending > 0 && x.verdict != wrong {
		x.verdict, x.clients = named, g.String()
		x.hear(g)
	}
}

// verify asks the offline verifier.
func verify(t *testing.T, data string) string {
	t.Helper()
	switch r := process.Run(t, patience, highwater, "log", "verify", data); r.Code {
	case 0:
		return "sound"
	case 10:
		return "damaged"
	default:
		return "refused"
	}
}

var seed = maphash.MakeSeed()

// tree is a sum of each file of a directory, by its name.
func tree(t *testing.T, root string) map[string]uint64 {
	t.Helper()
	sums := map[string]uint64{}
	err := filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		name, err := filepath.Rel(root, path)
		if err != nil {
			return err
		}
		content, err := os.ReadFile(path)
		if errors.Is(err, syscall.EIO) { // how much of it came is the kernel's affair
			content, err = []byte(unreadable), nil
		}
		sums[name] = maphash.Bytes(seed, content)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return sums
}

// below are the files of one folder.
func below(sums map[string]uint64, folder string) string {
	var list []string
	for name, sum := range sums {
		if strings.HasPrefix(name, folder+"/") {
			list = append(list, fmt.Sprintf("%s %016x", name, sum))
		}
	}
	slices.Sort(list)
	return strings.Join(list, "\n")
}
