package deploy

import (
	"regexp"
	"strings"
	"testing"

	"github.com/highwater-log/highwater/server/systest/harness/process"
)

// The package's configuration is valid as shipped, and with its commented settings.
func TestManifest_Properties(t *testing.T) {
	text := shipped(t, "package/server.properties")
	cluster := regexp.MustCompile(`(?m)^#(\w)`).ReplaceAllString(strings.Replace(text, "\nlisteners=", "\n# ", 1), "$1")
	for _, properties := range []string{text, cluster} {
		file := process.ConfigFile(t, properties)
		run(t, highwater, "config", "check", "--strict", file)
	}
}
