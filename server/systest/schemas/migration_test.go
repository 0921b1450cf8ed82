package schemas

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/highwater-log/highwater/core/coretest/testsize"
	"github.com/highwater-log/highwater/server/systest/harness/process"
	"github.com/highwater-log/highwater/server/systest/harness/target"
)

// another starts a second cluster in the same test.
func (b *broker) another() *broker {
	address := process.FreeAddress(b)
	c := target.Highwater(b, highwater, 1, "http.listener="+address, "num.shards=1")
	return &broker{b.T, c, "http://" + address, c.Client(b), registryClient(address)}
}

// migrateFrom copies the topics that match a pattern, and the registry through its REST API, and then promotes them.
func (b *broker) migrateFrom(source *broker, topics string) {
	b.Helper()
	b.run(fmt.Sprintf("mirror create m --source %s --topics %s --schema-registry %s -b %s", source.Bootstrap(), topics,
		source.url, b.Bootstrap()), "", 0, "")
	target.Eventually(b, time.Minute, func() error {
		r := b.Command(b, "mirror", "promote", "m")
		return target.Expect(r.Code == 0, "the promotion fails: %+v", r)
	})
}

func TestMirror_CopiesContextsGUIDsAndSettings(t *testing.T) {
	testsize.Require(t, testsize.CI, "waits for several rounds of a mirror")
	const guid = "11111111-2222-3333-4444-555555555555"
	source, set := start(t), rules(rule("r", "true"))
	source.run("topic create t -b "+source.Bootstrap(), "", 0, "")
	source.script(`
		POST /subjects/old/versions {"schema":"'null'"} => 200 "id":1
		PUT /mode/given {"mode":"IMPORT"} => 200
		POST /subjects/given/versions {"schema":"'int'","id":2,"guid":"` + guid + `"} => 200
		PUT /config/old {"alias":"given"} => 200
		PUT /config/:.prod:other {"alias":"r"} => 200
		POST /subjects/:.prod:e/versions ` + enum("PROD") + ` => 200 "id":1
		PUT /config/:.prod: {"compatibility":"FULL","overrideRuleSet":` + set + `} => 200
		POST /subjects/:.prod:r/versions ` + withReference + ` => 200 "id":2`)
	copied := source.another()
	copied.script(`
		PUT /mode/given {"mode":"IMPORT"} => 200
		POST /subjects/given/versions {"schema":"'int'","id":2} => 200`) // as a mirror without GUIDs has left it
	copied.migrateFrom(source, "t")
	copied.script(`
		GET /schemas/guids/` + guid + ` => 200 "id":2
		GET /schemas/guids/` + fmt.Sprintf("%x", source.guid(":.prod:r")) + ` => 200 "ruleSet":` + set + `
		GET /schemas/ids/1 => 200 null
		GET /subjects/old/versions/1 => 200 "subject":"given"
		GET /subjects/:.prod:other/versions/1?format=resolved => 200 PROD
		GET /config/:.prod: => 200 {"compatibilityLevel":"FULL","overrideRuleSet":` + set + `}
		POST /subjects/:.prod:new/versions {"schema":"'int'"} => 200 "id":3,"schema":"\"int\"","ruleSet":` + set)
}

// newerRegistry serves the registry of source as one would that has more settings and fields than Highwater's.
func newerRegistry(source *broker) *httptest.Server {
	additions := map[string][2]string{
		"/config/a":              {`{`, `{"retention":"1d","unset":null,`},
		"/config/b":              {`{`, `{"validateFields":true,`},
		"/config/c":              {`{`, `{"validateRules":true,`},
		"/subjects/a/versions/1": {`"ruleSet":{`, `"ts":1,"ruleSet":{"laterRules":[{}]`},
	}
	proxy := httputil.NewSingleHostReverseProxy(target.Value(url.Parse(source.url)))
	proxy.ModifyResponse = func(r *http.Response) error {
		body, err := io.ReadAll(r.Body)
		change := additions[r.Request.URL.Path]
		r.Body = io.NopCloser(strings.NewReader(strings.Replace(string(body), change[0], change[1], 1)))
		r.Header.Del("Content-Length")
		return err
	}
	server := httptest.NewServer(proxy)
	source.Cleanup(server.Close)
	return server
}

func TestMirror_ReportsWhatItOmits(t *testing.T) {
	testsize.Require(t, testsize.CI, "waits for several rounds of a mirror")
	source := start(t)
	source.CreateTopic(t, "t", 1)
	for _, subject := range []string{"a", "b", "c"} {
		source.script(`
			POST /subjects/` + subject + `/versions {"schema":"'int'","ruleSet":{}} => 200
			PUT /config/` + subject + ` {"compatibility":"FULL"} => 200`)
	}
	source.script(`PUT /mode/a {"mode":"READONLY"} => 200`)
	newer := newerRegistry(source)
	create := "mirror create m --refresh 1s --topics t --source " + source.Bootstrap() + " --schema-registry "
	notes := []string{`1 other than READWRITE, such as READONLY for "a"`, "subjects and contexts without versions"}
	problems := append([]string{
		`the setting "retention" of "a"`, `the field "ruleSet.laterRules" in versions of "a"`,
		`subject "b": validateFields`, `subject "c": validateRules`,
	}, notes...)

	planned := source.another().Cluster
	planned.Run(t, 0, create+source.url, notes...)
	planned.Run(t, 0, "mirror promote m --quiet-period 1s", notes...)
	planned.Run(t, 0, "mirror status m", notes...)

	forced := source.another().Cluster
	forced.Run(t, 10, create+newer.URL, problems...)
	forced.Run(t, 0, "mirror promote m --force --dry-run", problems...)
	forced.Run(t, 0, "mirror promote m --force", problems...)

	// The number of omissions outlasts the source's registry, and a restart of the mirror's broker.
	late := source.another().Cluster
	late.Run(t, 10, create+newer.URL, problems...)
	newer.Close()
	late.Nodes[0].Kill(t)
	late.Nodes[0].Start(t)
	target.Eventually(t, time.Minute, func() error {
		_, err := late.Try(t, 10, "mirror status m", "cannot copy schema versions")
		return err
	})
	late.Run(t, 0, "mirror promote m --force", "has left out 5 setting(s)", notes[1])
}
