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

// verdict classifies the outcome of a row. The constants are listed from best to worst.
type verdict string

const (
	harmless     verdict = "harmless"
	reported     verdict = "reported"
	refused      verdict = "refused"
	undetectable verdict = "undetectable"
	wrong        verdict = "WRONG"
)

var verdicts = []verdict{harmless, reported, refused, undetectable, wrong}

func (v verdict) worse(than verdict) bool {
	return slices.Index(verdicts, v) > slices.Index(verdicts, than)
}

// result is a row of the page.
type result struct {
	verdict verdict
	verify  string // result of `log verify` before the broker starts
	message string // the broker's error or log message
	clients string // summary of what clients can read
}

// trial is the state of a running row.
type trial struct {
	*fixture
	broker  *process.Broker
	ledgers []*ledger.Ledger
	result
}

// runTrial starts a broker on a damaged directory and classifies the outcome.
func (p *fixture) runTrial(t *testing.T, data string) result {
	t.Helper()
	x := &trial{fixture: p, result: result{verdict: harmless}}
	x.verify = verify(t, data)
	before := hashTree(t, data)
	if !x.start(t, data) {
		if m := unchangedStorePattern.FindStringSubmatch(x.broker.Output()); m != nil &&
			hashesUnder(before, m[1]) != hashesUnder(hashTree(t, data), m[1]) {
			x.fail("contrary to its error message, the broker modified " + m[1])
		}
		return x.result
	}
	for _, l := range []*ledger.Ledger{p.small, p.large} {
		fork, err := l.Fork(x.broker.Address, 2)
		if err != nil {
			t.Fatal(err)
		}
		defer fork.Close()
		x.ledgers = append(x.ledgers, fork)
	}
	first := x.scan(t)
	if x.verdict == wrong {
		return x.result
	}
	x.clients = first.String()
	x.awaitDamageLog(first)
	x.append(t, first)
	if x.broker.Exited() {
		t.Logf("broker exited:\n%s", x.broker.Output())
		x.fail("the broker exits while serving clients")
		return x.result
	}
	x.broker.EnsureKilled()
	if !x.start(t, data) {
		x.fail("the second start fails: " + x.message)
		return x.result
	}
	if second := x.scan(t); second.missing > first.missing {
		x.fail("after a second start clients get " + second.String())
	}
	return x.result
}

// fail sets the verdict to WRONG.
func (x *trial) fail(reason string) {
	x.verdict, x.clients = wrong, reason
}

// start starts the broker and reports whether it became ready. If not, it records the verdict and the error message.
func (x *trial) start(t *testing.T, data string) bool {
	t.Helper()
	for {
		x.broker = x.fixture.broker(t, data)
		x.broker.Launch(t)
		up, err := x.broker.AwaitReadyOrExit(timeout)
		if err != nil {
			t.Fatal(err)
		}
		if up {
			return true
		}
		x.broker.EnsureKilled()
		output := x.broker.Output()
		if strings.Contains(output, "address already in use") {
			continue // another process took the port
		}
		x.message = startError(output)
		x.verdict = refused
		if x.message == "" {
			t.Logf("broker exited:\n%s", output)
			x.fail("the broker crashes or exits without an error message")
		}
		return false
	}
}

var (
	startErrorPattern     = regexp.MustCompile(`(?m)^highwater: (.*?)(?:\. .*)?$`)
	unchangedStorePattern = regexp.MustCompile(`the data in (\S+) cannot be used.* The directory was not modified`)
	damageLogPattern      = regexp.MustCompile(`msg="damage found.* reason="?([^"\n]*)`)
	numbers               = regexp.MustCompile(`[0-9a-f]{8}[0-9a-f-]{8,}|[0-9]+`)
)

// startError extracts the startup error from output and masks its numbers, which vary between runs. It returns "" if
// the broker crashed or printed no error.
func startError(output string) string {
	m := startErrorPattern.FindStringSubmatch(output)
	if m == nil || strings.Contains(output, "goroutine ") || strings.Contains(output, "invariant violated") {
		return ""
	}
	return numbers.ReplaceAllString(m[1], "n")
}

// clientView summarizes what clients can read and write.
type clientView struct {
	read, missing int
	broken, all   int // partitions
	silent, wrong string
	intact        [][]int // fully readable partitions, per ledger
	readOnly      int     // fully readable partitions that reject appends
}

func (g *clientView) String() string {
	switch {
	case g.wrong != "":
		return g.wrong
	case g.silent != "":
		return g.silent
	case g.missing == 0 && g.readOnly == 0:
		return "everything"
	case g.missing == 0:
		return fmt.Sprintf("everything; %d of %d partitions reject appends", g.readOnly, g.all)
	}
	return fmt.Sprintf("%d of %d records, %d of %d partitions intact; otherwise KAFKA_STORAGE_ERROR",
		g.read, g.read+g.missing, g.all-g.broken, g.all)
}

// scan reads all partitions and updates the verdict.
func (x *trial) scan(t *testing.T) *clientView {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), timeout)
	defer cancel()
	g := &clientView{}
	for _, l := range x.ledgers {
		scans, err := l.Scan(ctx, x.broker.Address)
		if err != nil {
			t.Errorf("%v\n%s", err, x.broker.Output())
			x.fail("clients get no response")
			return g
		}
		var intact []int
		for _, s := range scans {
			g.all++
			g.read, g.missing = g.read+s.Read, g.missing+s.Missing
			if s.Wrong != "" {
				t.Log(s.Wrong)
				g.wrong = "wrong records"
			}
			if s.Missing == 0 && s.Err == nil {
				intact = append(intact, s.Partition)
				continue
			}
			g.broken++
			if s.SilentLoss() {
				t.Logf("partition %d: %d are missing, and reading ended with %v", s.Partition, s.Missing, s.Err)
				g.silent = "acknowledged records are silently missing"
			}
		}
		g.intact = append(g.intact, intact)
	}
	switch {
	case g.wrong != "" || g.silent != "":
		x.fail(g.String())
	case g.missing > 0 && x.verdict == harmless:
		x.verdict = reported
	}
	return g
}

// awaitDamageLog waits for the broker to log the damage that clients observe, and records the causes.
func (x *trial) awaitDamageLog(g *clientView) {
	if x.verdict != reported {
		return
	}
	if x.broker.AwaitOutput(timeout, "damage found") == "" {
		x.fail("clients get errors, but the broker logs no cause")
		return
	}
	var reasons []string
	for _, m := range damageLogPattern.FindAllStringSubmatch(x.broker.Output(), -1) {
		reasons = append(reasons, numbers.ReplaceAllString(m[1], "n"))
	}
	slices.Sort(reasons)
	x.message = strings.Join(slices.Compact(reasons), "; ")
}

// append sends a record to every intact partition. The record must survive the next restart.
func (x *trial) append(t *testing.T, g *clientView) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), timeout)
	defer cancel()
	for i, intact := range g.intact {
		for _, partition := range intact {
			if err := x.ledgers[i].Append(ctx, partition); err != nil {
				t.Log(err)
				g.readOnly++
			}
		}
	}
	if g.readOnly > 0 && x.verdict != wrong {
		x.verdict, x.clients = reported, g.String()
		x.awaitDamageLog(g)
	}
}

// verify runs "log verify" and classifies its exit code.
func verify(t *testing.T, data string) string {
	t.Helper()
	switch r := process.Run(t, timeout, highwater, "log", "verify", data); r.Code {
	case 0:
		return "intact"
	case 10:
		return "damaged"
	default:
		return "refused"
	}
}

var seed = maphash.MakeSeed()

// hashTree returns the hash of each file under root, by relative path.
func hashTree(t *testing.T, root string) map[string]uint64 {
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
		if errors.Is(err, syscall.EIO) { // the length of the partial read depends on the kernel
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

// hashesUnder formats the hashes of the files under dir, for comparison.
func hashesUnder(sums map[string]uint64, dir string) string {
	var list []string
	for name, sum := range sums {
		if strings.HasPrefix(name, dir+"/") {
			list = append(list, fmt.Sprintf("%s %016x", name, sum))
		}
	}
	slices.Sort(list)
	return strings.Join(list, "\n")
}
