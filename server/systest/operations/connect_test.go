package operations

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/highwater-log/highwater/server/systest/harness/target"
)

// awkwardPassword has the characters that a properties file, a JAAS configuration or Go source must escape.
const awkwardPassword = `a "b" \c; d=e#f`

func TestConnect(t *testing.T) {
	requirePrograms(t, "java", "mvn", "python3", "go")
	s, connect := newSite(t), readPage(t, "using/connect.md")
	for n := 1; n <= 3; n++ {
		s.addHost(n, highwater, t.TempDir())
	}
	s.install()
	t.Log(s.sh(connect.next(t, "Create a topic and a user")))

	target.Must(t, os.WriteFile(filepath.Join(s.dir, "shop.password"), []byte(awkwardPassword), 0o600))
	s.sh(`highwater user set shop --password-file shop.password; highwater profile delete shop
		highwater profile create shop --like prod --user shop --password-file shop.password`)
	examples, err := filepath.Abs("../../../docs/examples/connect")
	target.Must(t, err)
	s.sh("rsync -r --exclude venv --exclude target '" + examples + "' .")
	// The profiles have moved the configuration directory, in which Go and pip look for their own settings too.
	config, err := os.UserConfigDir()
	target.Must(t, err)
	s.sh(fmt.Sprintf("ln -s '%s/go' '%[1]s/pip' .", config))

	for offset, language := range []string{"Java", "Python", "Go"} {
		enter := "cd connect/" + strings.ToLower(language) + "\n"
		s.sh(enter + `nsenter --net="$` + outerNetwork + `" bash -e <<'EOF'` + "\n" + connect.next(t, language) + "EOF")
		got := s.sh(enter + connect.next(t, language))
		// All three put the key in the same partition, and each continues at the offset that the last has committed.
		want := fmt.Sprintf(`^wrote partition \d+, offset %d\nread anna: tea from %s at \d+\n$`, offset, language)
		if !regexp.MustCompile(want).MatchString(got) {
			t.Fatalf("%s printed\n%swant a match for %s", language, got, want)
		}
		fmt.Printf("operations: %-6s %s\n", language, strings.ReplaceAll(strings.TrimSpace(got), "\n", "; "))
	}
	group := s.sh(connect.next(t, "Check the result"))
	if !regexp.MustCompile(`(?m)^shop.billing +classic +Empty +\d +0 +0 +0s$`).MatchString(group) {
		t.Errorf("got the group\n%s\nwant no members and no lag", group)
	}
	if len(connect) > 0 {
		t.Errorf("these blocks of the page did not run: %v", connect)
	}
}
