package docs_test

import (
	"io/fs"
	"os"
	"regexp"
	"strings"
	"testing"
)

// deletingCall matches the calls through which the product destroys files, records, topics and objects.
var deletingCall = regexp.MustCompile(strings.Join([]string{
	`os\.(Remove|RemoveAll|Truncate)\(`, `\.(Remove|Truncate)File\(`, `disk\.(remove|truncate)\(`,
	`([sS]tore|Target)\.(Delete|Trim|Truncate)\(`, `\.(resetLog|removePartition|advanceLogStart|setUncleanLeader)\(`,
	`replicas\.(Trim|Restart|Remove)\(`,
	`event\.ObjectDelete`, `RemoveTopicRecord\{T`, `PurgeTopic\{`, `PurgeLive\(`, `NewPtrDelete(Topics|Records)`,
	`(\)|admin)\.Delete(Topics?|Records|Groups?|ACLs)\(`,
}, "|"))

func TestDeletions_AreListed(t *testing.T) {
	page, err := os.ReadFile("internals/deletions.md")
	if err != nil {
		t.Fatal(err)
	}
	root := os.DirFS("..")
	for _, listed := range regexp.MustCompile("`([^`]+\\.go)`").FindAllStringSubmatch(string(page), -1) {
		if _, err := fs.Stat(root, listed[1]); err != nil {
			t.Errorf("internals/deletions.md names a missing file: %v", err)
		}
	}
	isTest := regexp.MustCompile(`_test\.go$|/(systest|coretest)/`)
	check := func(name string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(name, ".go") || isTest.MatchString(name) {
			return err
		}
		source, err := fs.ReadFile(root, name)
		if call := deletingCall.Find(source); call != nil && !strings.Contains(string(page), "`"+name+"`") {
			t.Errorf("%s has %q: add it to internals/deletions.md, with the proof that it relies on", name, call)
		}
		return err
	}
	for _, dir := range []string{"core", "server", "cmd/highwater"} {
		if err := fs.WalkDir(root, dir, check); err != nil {
			t.Fatal(err)
		}
	}
}
