package interop

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"testing"
	"time"

	"github.com/highwater-log/highwater/core/coretest/testsize"
	"github.com/highwater-log/highwater/server/systest/harness/cache"
	"github.com/highwater-log/highwater/server/systest/harness/process"
	"github.com/highwater-log/highwater/server/systest/harness/target"
)

const examples = "../../../docs/examples/"

// runFixture runs tests that use a fixture of docs/examples, requires an exit code and returns the output. variables
// are added to the environment.
func (e *env) runFixture(cmd *exec.Cmd, code int, variables ...string) string {
	e.Helper()
	cmd.Env = append(append(cmd.Environ(), "HIGHWATER_BINARY="+highwater, "HIGHWATERTEST_ARTIFACTS="+e.TempDir()),
		variables...)
	r := process.RunCommand(e, 3*timeout, cmd)
	if r.Code != code {
		e.Fatalf("%s: exit code %d, want %d\n%s\n%s", cmd, r.Code, code, tail(r.Stdout), tail(r.Stderr))
	}
	return r.Stdout + r.Stderr
}

// expect requires that text matches each pattern.
func (e *env) expect(text string, patterns ...string) {
	e.Helper()
	for _, pattern := range patterns {
		e.match(text, 1, `(?s:\A.*)`+pattern)
	}
}

// expectPages requires that the output names n pages, and that they exist.
func (e *env) expectPages(output string, n int) {
	e.Helper()
	e.match(output, n, `^Whole timeline: `)
	for _, m := range regexp.MustCompile(`(?m)^Whole timeline: (.*)`).FindAllStringSubmatch(output, -1) {
		e.expect(e.read(m[1]), "<html")
	}
}

// installPytest returns a function that runs the tests at a path with the plugin, like runFixture.
func (e *env) installPytest() func(path string, code int, variables ...string) string {
	const pytest, client = "pytest==8.4.2", "confluent-kafka==2.16.2"
	inputs := append(contents(e, examples+"pytest/py*"), pytest+client...)
	venv := cache.Dir(e, "pytest", inputs, func(dir string) {
		cache.Run(e, ".", "python3", "-m", "venv", dir)
		cache.Run(e, ".", dir+"/bin/pip", "install", "--no-compile", pytest, client, examples+"pytest")
	})
	return func(path string, code int, variables ...string) string {
		cmd := exec.Command(venv+"/bin/pytest", "-p", "no:cacheprovider", "-rA", "-vv", path)
		return e.runFixture(cmd, code, append(variables, "PYTHONPYCACHEPREFIX="+venv+"/bytecode")...)
	}
}

func TestFixture_Pytest(t *testing.T) {
	e := &env{T: t}
	run, test := e.installPytest(), examples+"pytest/example/test_shop.py::test_orders_are_published_once"
	e.expect(run(test, 0), `= 1 passed in`)

	output := run(test, 1, "SHOP_BUG=1")
	e.expect(output, `"no-duplicates orders" does not hold.*order-2`, `^!.*drop-response Produce nth=3`,
		`^>.*shop .*orders-0 at 2`, `^>.*shop .*orders-0 at 3`)
	e.expectPages(output, 1)

	output = run(examples+"pytest/example/test_shop.py::test_orders_survive_any_fault", 1,
		"HIGHWATERTEST_CASE=seed=1; drop-response EndTxn optional")
	e.expect(output, `no fault has fired`)

	output = run("testdata/fixtures/test_misuse.py", 1, "GOGC=")
	e.expect(output, `= 2 failed, 1 passed in`, `^FAILED .*test_no_fault - .*no fault has fired`,
		`^FAILED .*test_trigger_never_fires - .*EndTxn.* has not fired: there was no EndTxn request`)
	e.expectPages(output, 2)
}

func TestNightly_FixturePytestSearch(t *testing.T) {
	testsize.Require(t, testsize.Nightly, "runs the example once for each case")
	e := &env{T: t}
	run, test := e.installPytest(), examples+"pytest/example/test_shop.py::test_orders_survive_any_fault"
	const seed = "PYTEST_ADDOPTS=--highwater-seed=1" // The cases of a random seed may all miss the bug.
	e.expect(run(test, 0, seed), `= 1 passed in`)
	e.expect(run(test, 1, seed, "SHOP_BUG=1"), `"no-duplicates orders" does not hold`)
}

func TestNightly_FixtureJUnit(t *testing.T) {
	testsize.Require(t, testsize.Nightly, "runs Maven")
	e, dir := &env{T: t}, t.TempDir()
	target.Must(t, os.CopyFS(dir+"/src", os.DirFS(examples+"junit/src")))
	for from, to := range map[string]string{
		examples + "junit/pom.xml": "pom.xml", "testdata/fixtures/Misuse.java": "src/test/java/Misuse.java",
	} {
		target.Must(t, os.WriteFile(filepath.Join(dir, to), []byte(e.read(from)), 0o644))
	}
	maven := func(args ...string) *exec.Cmd { return exec.Command("mvn", append(args, "-B", "-f", dir)...) }
	e.expect(e.runFixture(maven("package"), 0), `Tests run: 1, Failures: 0, Errors: 0`, `Building jar: `)

	output := e.runFixture(maven("surefire:test", "-Dtest=BillingTest,Misuse"), 1, "SHOP_BUG=1")
	e.expect(output, `Tests run: 4, Failures: 3, Errors: 0`,
		`"at-least-once orders invoices" does not hold.*order-2`, `^!.*return-error Produce NOT_ENOUGH_REPLICAS`,
		`^>.*billing .*commit.*orders-0`, `Misuse.noFault.* no fault has fired`,
		`Misuse.triggerNeverFires.* has not fired: there was no EndTxn request`)
	e.expectPages(output, 3)
}

func TestNightly_FixtureRecipes(t *testing.T) {
	testsize.Require(t, testsize.Nightly, "compiles the simulator in another module, and searches in real time")
	e := &env{T: t}
	r := process.RunCommand(e, time.Hour, exec.Command("go", "test", "-C", examples+"recipes", "-count=1", "-v",
		"-tags=synctests", "-timeout=50m", "-parallel=3", "-rapid.checks=100", "-find-bugs"))
	if r.Code != 0 {
		t.Fatalf("got the exit code %d, want 0\n%s\n%s", r.Code, r.Stdout, r.Stderr)
	}
	e.expect(r.Stdout, `^--- PASS: TestKafkaGo`, `^--- PASS: TestSarama`, `^--- PASS: TestFirstGroupRead`)
	e.match(r.Stdout, 3, `faultgen: 100 cases of .* passed`)
	e.match(r.Stdout, 6, `--- PASS: TestBugs/`)
}
