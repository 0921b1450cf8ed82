//go:build synctests

package gallery

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	ht "github.com/highwater-log/highwater/sim/highwatertest"
	"github.com/highwater-log/highwater/sim/highwatertest/faultgen"
)

var searches = flag.Int("searches", 1, "number of searches for each bug in TestBugs")

// Each bug must be found within 100 cases and shrunk to at most three faults. That case must fail 20 times of 20, and
// its log must have the lines that show the cause, in order.
func TestBugs(t *testing.T) {
	for test, cause := range map[string][]string{
		"TestCommitBeforeProcessing":  {`> .* fetches orders-0`, `> .* commits orders-0`, `is missing from invoices`},
		"TestRetryWithoutIdempotence": {`> .* without idempotence`, `> .* without idempotence`},
		"TestStateAfterAbort":         {`asks to abort|transaction aborted`, `writes balances-0`},
		"TestZombieWriter":            {`! .* fired`, `takes orders-`, `without a generation`, `2 times`},
		"TestCommitAfterRevocation":   {`takes orders-`, `was last assigned to tracker-.; orders-. goes back from`},
		"TestRestoreBeforeFencing":    {`> .* epoch \d+, sequence`, `restores the counter`, `> .* epoch \d+, sequence`},
		"TestSideEffectAfterCrash":    {`charges for`, `! .* fired`, `gets the offsets`, `charges for`},
	} {
		t.Run(test, func(t *testing.T) {
			t.Parallel()
			for search := range *searches {
				out := runWithBug(t, test, "", fmt.Sprint("-rapid.seed=", 1+search))
				found := regexp.MustCompile(`(?s)faultgen: case (\d+) .*Case: ([^\n]*)(.*)`).FindStringSubmatch(out)
				if found == nil {
					t.Errorf("search %d did not find the bug:\n%s", search, out)
					continue
				}
				faults := strings.Count(found[2], ";")
				failures := strings.Count(runWithBug(t, test, found[2], "-test.count=20"), "run 1 of the case failed")
				t.Logf("found in case %s; faults: %d; failed %d of 20; %s", found[1], faults, failures, found[2])
				explained := regexp.MustCompile(strings.Join(wrap(cause), `(?s:.*)`)).MatchString(found[3])
				if faults > 3 || failures != 20 || !explained {
					t.Errorf("want at most 3 faults, 20 failures and the lines %q:\n%s", cause, out)
				}
			}
		})
	}
}

func wrap(patterns []string) (groups []string) {
	for _, p := range patterns {
		groups = append(groups, "(?:"+p+")")
	}
	return groups
}

// runWithBug returns the output of a test in another process. savedCase may be empty.
func runWithBug(t *testing.T, test, savedCase string, flags ...string) string {
	cmd := exec.CommandContext(t.Context(), os.Args[0],
		append(flags, "-test.run=^"+test+"$", "-bug", "-rapid.checks=100", fmt.Sprint("-derived=", *derived))...)
	cmd.Env = append(os.Environ(), faultgen.CaseEnv+"="+savedCase, ht.ArtifactsEnv+"="+t.TempDir())
	out, _ := cmd.CombinedOutput() // the output has the result
	return string(out)
}
