package recovery

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/highwater-log/highwater/server/systest/harness/process"
	"github.com/highwater-log/highwater/server/systest/harness/s3"
	"github.com/highwater-log/highwater/server/systest/harness/target"
)

// action is something that a client or an operator does.
type action struct {
	name   string
	weight int
	// run returns false, without changing anything, if the action does not apply in the present state.
	run func(*machine, arguments) bool
}

// actions have the simplest first, because rapid shrinks in that direction. Those that seldom apply weigh more.
var actions = []action{
	{"write", 10, (*machine).write},
	{"write in transaction", 9, (*machine).writeInTransaction},
	{"end transaction", 4, (*machine).endTransaction},
	{"consume", 5, (*machine).consume},
	{"advance group", 5, (*machine).advanceGroup},
	{"alter config", 4, (*machine).alterConfig},
	{"delete records", 5, (*machine).deleteRecords},
	{"shorten retention", 2, (*machine).shortenRetention},
	{"delete topic", 3, (*machine).deleteTopic},
	{"create topic", 6, (*machine).createTopic},
	{"undelete", 8, (*machine).undelete},
	{"back up", 11, (*machine).backUp},
	{"back up during outage", 4, (*machine).backUpDuringOutage},
	{"back up another cluster", 1, (*machine).backUpAnotherCluster},
	{"add foreign file", 2, (*machine).addForeignFile},
	{"prune", 3, (*machine).prune},
	{"restore copy", 10, (*machine).restoreCopy},
	{"restore in place", 3, (*machine).restoreInPlace},
	{"restore cluster", 2, (*machine).restoreCluster},
	{"create mirror", 8, (*machine).createMirror},
	{"pause or resume", 7, (*machine).pauseOrResume},
	{"promote", 4, (*machine).promote},
	{"promote by force", 4, (*machine).promoteByForce},
	{"fail back", 12, (*machine).failBack},
}

// Outcomes show that the actions meet in ways that matter.
const (
	sequenceRun       = "sequences"
	threeBrokers      = "sequences on three brokers"
	clientContinued   = "client continued in another cluster"
	clientRestarted   = "client restarted after an error"
	commitRefused     = "commit refused"
	autoCreated       = "topic created automatically"
	backupPruned      = "backup pruned"
	restoredUntil     = "restore to a time"
	restoreRefused    = "restore to a time refused"
	restoreRecovered  = "restore recovered records"
	promotionLost     = "forced promotion lost records"
	failbackDiscarded = "failback discarded records"
	failbackRefused   = "failback refused"
)

var outcomes = []string{
	threeBrokers, clientContinued, clientRestarted, commitRefused, autoCreated, backupPruned, restoredUntil,
	restoreRefused, restoreRecovered, promotionLost, failbackDiscarded, failbackRefused,
}

// arguments are drawn before the action looks at the state. Timing can therefore not shift the draws of later steps.
type arguments struct {
	Action    int
	Topic     string
	Partition int32
	Client    int  // from 0 to 2
	Variant   int  // from 0 to 7
	Percent   int  // from 0 to 99; selects an offset, a backup or a time
	Busy      bool // clients are active during the command
}

func (a arguments) GoString() string {
	return fmt.Sprintf("%s (%s-%d, client %d, variant %d, %d%%, busy %t)",
		actions[a.Action].name, a.Topic, a.Partition, a.Client, a.Variant, a.Percent, a.Busy)
}

// drawUniform returns a number below n. rapid's integers favour small values, which would distort the weights.
func drawUniform(t *rapid.T, n int) int {
	value, limit := 0, 1
	for ; limit < 4*n; limit *= 2 {
		value *= 2
		if rapid.Bool().Draw(t, "bit") {
			value++
		}
	}
	return value * n / limit
}

func drawArguments(t *rapid.T) arguments {
	var weighted []int
	for i, a := range actions {
		weighted = append(weighted, slices.Repeat([]int{i}, a.weight)...)
	}
	return arguments{
		Action: weighted[drawUniform(t, len(weighted))], Topic: topicNames[drawUniform(t, len(topicNames))],
		Partition: int32(drawUniform(t, partitions)), Client: drawUniform(t, 3), Variant: drawUniform(t, 8),
		Percent: drawUniform(t, 100), Busy: drawUniform(t, 3) == 2,
	}
}

// machine is one sequence. Only its own goroutine uses it.
type machine struct {
	t       testing.TB
	s3      *s3.Server // nil if backups are kept in directories
	counts  *tally
	brokers int // in each cluster

	sites   []*site
	primary *site
	mirror  *mirror // nil until there is a second cluster

	address   address
	producers []*producer // behind the address
	consumer  consumer
	records   map[string]*record // all that were sent, by value
	// The names of the topics that have lost their oldest records, and that have had more than one history.
	trimmed, replaced map[string]bool

	begun    time.Time
	steps    int
	action   string // the one in progress
	trace    []string
	reported map[string]bool
}

func runSequence(t testing.TB, draws *rapid.T, server *s3.Server, counts *tally) {
	m := &machine{
		t: t, s3: server, counts: counts, brokers: 1, records: map[string]*record{}, begun: time.Now(),
		action: "start", reported: map[string]bool{}, trimmed: map[string]bool{}, replaced: map[string]bool{},
	}
	defer m.stop()
	counts.add(sequenceRun)
	if drawUniform(draws, 6) == 5 {
		m.brokers = 3
		counts.add(threeBrokers)
	}
	m.moveAddress(m.startSite())
	m.producers = []*producer{{}, {legacy: true}, {id: "transfers"}, {id: "legacy-transfers", legacy: true}}
	m.consumer.seen = map[string]bool{}
	for _, name := range topicNames {
		m.createTopic(arguments{Topic: name})
		m.write(arguments{Topic: name})
	}
	m.checkPrimary()

	draws.Repeat(map[string]func(*rapid.T){"step": func(draws *rapid.T) {
		if m.steps < *length {
			m.step(rapid.Custom(drawArguments).Draw(draws, "step"))
		}
	}})

	// Damage that no action has looked at must not escape.
	m.action = "finish"
	for _, p := range m.allProducers() {
		if p.open != nil {
			m.commit(p)
		}
	}
	m.checkPrimary()
	m.consume(arguments{})
	m.backUp(arguments{})
	m.destroyAll() // The restore must need only the location.
	m.restoreCluster(arguments{})
}

func (m *machine) step(a arguments) {
	m.action = actions[a.Action].name
	m.log("%d. %#v", m.steps+1, a)
	if !actions[a.Action].run(m, a) {
		m.trace = m.trace[:len(m.trace)-1]
		return
	}
	m.checkPrimary()
	m.counts.add(actions[a.Action].name)
	m.steps++
}

// checkPrimary compares the primary with its model, and records the result as a time to which a restore can return.
func (m *machine) checkPrimary() {
	s := m.primary
	m.expect(s, expectation{state: s.model})
	time.Sleep(2 * time.Millisecond) // Timestamps have milliseconds.
	s.history = append(s.history, moment{time.Now(), s.model.clone()})
	time.Sleep(2 * time.Millisecond)
}

// expect checks a cluster. Its content then becomes its model, so that the sequence can continue after a violation.
func (m *machine) expect(s *site, e expectation) {
	s.model = m.await(e, func() *state { return m.readState(s) })
}

// await returns the first result of read that meets e. Brokers apply metadata and markers after they respond, so a
// difference is a violation only if it lasts.
func (m *machine) await(e expectation, read func() *state) (got *state) {
	var found violations
	m.settles(func() bool {
		got = read()
		found = e.compare(got)
		return len(found) == 0
	})
	for _, p := range slices.Sorted(maps.Keys(found)) {
		m.violate(p, "%s", found[p])
	}
	return got
}

func (m *machine) settles(holds func() bool) bool {
	return target.Retry(m.t.Context(), *settle, func() error { return target.Expect(holds(), "not yet") }) == nil
}

// violate reports a violation once for each property and kind of action.
func (m *machine) violate(p property, format string, args ...any) {
	kind, text := fmt.Sprintf("[%s] %s", p, m.action), fmt.Sprintf(format, args...)
	m.log("  VIOLATED %s: %s", p, text)
	if !m.reported[kind] {
		m.reported[kind] = true
		m.t.Errorf("%s, step %d of %s: %s", kind, m.steps+1, m.t.Name(), text)
	}
}

// abandon reports a violation after which the state is unknown, and ends the sequence.
func (m *machine) abandon(p property, format string, args ...any) {
	m.t.Fatalf("[%s] %s, step %d of %s: %s", p, m.action, m.steps+1, m.t.Name(), fmt.Sprintf(format, args...))
}

// retry repeats a request that must succeed.
func (m *machine) retry(what string, do func(context.Context) error) {
	ctx, cancel := context.WithTimeout(m.t.Context(), timeout)
	defer cancel()
	if err := target.Retry(ctx, timeout-time.Second, func() error { return do(ctx) }); err != nil {
		m.abandon(clientsContinue, "cannot %s: %v", what, err)
	}
}

func (m *machine) log(format string, args ...any) {
	m.trace = append(m.trace, fmt.Sprintf("%6.2fs ", time.Since(m.begun).Seconds())+fmt.Sprintf(format, args...))
}

// destroyAll stops the clients and destroys the clusters.
func (m *machine) destroyAll() {
	for _, p := range m.allProducers() {
		p.close()
	}
	m.consumer.close()
	for _, s := range m.sites {
		s.destroy()
	}
}

func (m *machine) stop() {
	m.destroyAll()
	if m.t.Failed() {
		m.t.Logf("the sequence, on %d broker(s):\n%s", m.brokers, strings.Join(m.trace, "\n"))
	}
}

// The exit codes that the model distinguishes.
const (
	exitError   = 1
	exitFinding = 10
	exitPartial = 15
)

// result is the outcome of a command.
type result struct {
	process.Result
	line string
}

func (r result) String() string {
	return fmt.Sprintf("%s exits with %d: %s", r.line, r.Code, strings.Join(strings.Fields(r.Stderr), " "))
}

// run runs a command against a cluster, or against none if s is nil.
func (m *machine) run(s *site, format string, args ...any) result {
	return m.runDuring(nil, s, format, args...)
}

// runDuring is like run, and calls meanwhile, unless that is nil, with a context that ends with the command.
func (m *machine) runDuring(meanwhile func(context.Context), s *site, format string, args ...any) result {
	r := result{line: fmt.Sprintf(format, args...)}
	words := strings.Fields(r.line + " --output json")
	if s != nil {
		words = append(words, "-b", s.cluster.Bootstrap())
		r.line = s.name + ": " + r.line
	}
	running, done := context.WithCancel(context.Background())
	defer func() { <-running.Done() }() // meanwhile may end the sequence.
	go func() {
		defer done()
		r.Result = process.Run(m.t, timeout, highwater, words...)
	}()
	if meanwhile != nil {
		meanwhile(running)
	}
	<-running.Done()
	m.log("  %s %.1500s", r, strings.Join(strings.Fields(r.Stdout), " "))
	return r
}

// require ends the sequence unless a command has succeeded.
func (m *machine) require(r result) result {
	if r.Code != 0 {
		m.abandon(honestExit, "%s", r)
	}
	return r
}

func (m *machine) decode(r result, into any) {
	if err := json.Unmarshal([]byte(r.Stdout), into); err != nil {
		m.abandon(honestExit, "%s, and its output is not JSON: %v", r, err)
	}
}
