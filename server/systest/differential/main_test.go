package differential

import (
	"flag"
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/highwater-log/highwater/core/coretest/testsize"
	"github.com/highwater-log/highwater/server/systest/harness/process"
	"github.com/highwater-log/highwater/server/systest/harness/target"
)

var scenarioPattern = flag.String("only", "", "regular expression that selects scenarios")

// highwater is the path of the binary under test.
var highwater string

func TestMain(m *testing.M) {
	os.Exit(process.Tests{M: m, Path: &highwater, Size: testsize.CI}.Run())
}

// allVersions is the number of versions of Fetch, which has the most.
const allVersions = 15

type scenario struct {
	name   string
	rounds int // the CI size runs the first two and the last
	run    func(*session)
}

var scenarios []scenario

func register(s ...scenario) { scenarios = append(scenarios, s...) }

// properties configure both brokers. They remove delays that would make responses depend on timing.
var properties = []string{
	"group.initial.rebalance.delay.ms=0",
	"group.min.session.timeout.ms=100",
	"group.consumer.assignment.interval.ms=0",
	"group.streams.assignment.interval.ms=0",
	"group.streams.initial.rebalance.delay.ms=0",
	"offsets.topic.num.partitions=1",
	"transaction.state.log.num.partitions=1",
	"log.cleaner.backoff.ms=200",
}

var kafkaProperties = []string{
	"broker.session.timeout.ms=600000", // on a busy machine, the node would fence itself
	"group.consumer.assignor.offload.enable=false",
	"group.streams.assignor.offload.enable=false",
	"transaction.abort.timed.out.transaction.cleanup.interval.ms=200",
}

func TestDifferential(t *testing.T) {
	if _, set := os.LookupEnv("JAVA_TOOL_OPTIONS"); !set { // a short-lived broker starts faster with these
		t.Setenv("JAVA_TOOL_OPTIONS", "-XX:TieredStopAtLevel=1 -XX:+UseSerialGC")
	}
	only, err := regexp.Compile(*scenarioPattern)
	if err != nil {
		t.Fatal(err)
	}
	if !slices.ContainsFunc(scenarios, func(s scenario) bool { return only.MatchString(s.name) }) {
		t.Fatalf("no scenario matches %q", only)
	}
	known := readKnown(t, "testdata/known.txt")
	ours := target.Highwater(t, highwater, 1, slices.Concat(properties, authorizerProperties)...)
	theirs := target.Kafka(t, 1, slices.Concat(properties, authorizerProperties, kafkaProperties)...)
	versions := prepare(t, theirs)
	prepare(t, ours)

	fmt.Printf("differential: %-28s %9s %7s %11s\n", "", "responses", "known", "unexplained")
	for _, sc := range scenarios {
		if !only.MatchString(sc.name) {
			continue
		}
		responses, differences := runRounds(t, sc, versions, known, theirs, ours)
		explained := 0
		for _, d := range slices.Sorted(maps.Keys(differences)) {
			if known.explains(d) {
				explained++
			} else {
				t.Errorf("%s (versions %v)", d, slices.Compact(slices.Sorted(slices.Values(differences[d]))))
			}
		}
		fmt.Printf("differential: %-28s %9d %7d %11d\n", sc.name, responses, explained, len(differences)-explained)
	}
	if only.String() == "" && testsize.AtLeast(testsize.Nightly) {
		known.checkAllUsed(t)
	}
}

// runRounds returns the number of responses compared, and each difference with the request versions that show it.
//
// Kafka does some work in the background, so its responses can depend on timing. After an unexplained difference, Kafka
// runs that round once more, and the same responses of Highwater must then match the second run. Highwater runs once.
func runRounds(
	t *testing.T, sc scenario, v versions, known knownDifferences, theirs, ours *target.Cluster,
) (int, map[string][]int16) {
	run := func(c *target.Cluster, round int, suffix string) (s *session) {
		name := strings.ReplaceAll(sc.name, " ", "-") + "-" + strconv.Itoa(round) + suffix
		broker := map[bool]string{true: "kafka", false: "highwater"}[c.IsKafka]
		t.Run(name+"/"+broker, func(t *testing.T) {
			s = newSession(t, c, v, name, round)
			defer s.save(t, process.OutputDir(t, "differential"), "."+broker)
			sc.run(s)
		})
		return s
	}
	var wg sync.WaitGroup
	sessions := make([][2]*session, sc.rounds)
	for round := range sc.rounds {
		if !testsize.AtLeast(testsize.Nightly) && round > 1 && round < sc.rounds-1 {
			continue
		}
		for i, c := range []*target.Cluster{theirs, ours} {
			wg.Go(func() { sessions[round][i] = run(c, round, "a") })
		}
	}
	wg.Wait()
	responses, differences := 0, map[string][]int16{}
	for round, pair := range sessions {
		if pair[0] == nil || pair[1] == nil {
			continue
		}
		compared, found := compare(sc, pair[0], pair[1])
		unexplained := slices.DeleteFunc(slices.Sorted(maps.Keys(found)), known.explains)
		if len(unexplained) > 0 && !t.Failed() {
			fmt.Printf("differential: Kafka repeats round %d because of %s\n", round, unexplained[0])
			// The names of both runs are equally long, because assignments contain a topic's name with its length.
			if again := run(theirs, round, "b"); again != nil {
				compared, found = compare(sc, again, pair[1])
			}
		}
		responses += compared
		for d, versions := range found {
			differences[d] = append(differences[d], versions...)
		}
	}
	return responses, differences
}

// compare is runRounds for the recorded responses of one round.
func compare(sc scenario, theirs, ours *session) (responses int, differences map[string][]int16) {
	differences = map[string][]int16{}
	end := step{label: "the end"}
	want, got := append(theirs.steps, end), append(ours.steps, end)
	for i := 0; want[i].label != end.label || got[i].label != end.label; i++ {
		found, diverged := diff(want[i].label, want[i].response, got[i].response), want[i].label != got[i].label
		if diverged {
			found = diff("next request", want[i].label, got[i].label)
		}
		for _, d := range found {
			d = sc.name + ": " + d
			differences[d] = append(differences[d], want[i].version)
		}
		if diverged {
			break
		}
		responses++
	}
	return responses, differences
}

// knownDifferences holds the patterns of a file such as testdata/known.txt, and whether each has matched. A pattern
// that follows "? " need not match, because Kafka shows that difference only in some runs.
type knownDifferences map[*regexp.Regexp]bool

func readKnown(t *testing.T, path string) knownDifferences {
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	known := knownDifferences{}
	for paragraph := range strings.SplitSeq(strings.TrimSpace(string(text)), "\n\n") {
		if !strings.HasPrefix(paragraph, "#") {
			t.Fatalf("%s gives no reason for %s", path, paragraph)
		}
		for line := range strings.SplitSeq(paragraph, "\n") {
			if !strings.HasPrefix(line, "#") {
				pattern, byChance := strings.CutPrefix(line, "? ")
				known[regexp.MustCompile(pattern)] = byChance
			}
		}
	}
	return known
}

func (k knownDifferences) explains(difference string) (found bool) {
	for pattern := range k {
		if pattern.MatchString(difference) {
			k[pattern], found = true, true
		}
	}
	return found
}

func (k knownDifferences) checkAllUsed(t *testing.T) {
	for pattern, used := range k {
		if !used {
			t.Errorf("no difference matches %q; remove it from its file in testdata", pattern)
		}
	}
}
