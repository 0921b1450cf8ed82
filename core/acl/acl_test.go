package acl

import (
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

func imageOf(t *testing.T, acls ...event.ACL) *metadata.Image {
	e := metadata.New(event.UUID{}).Edit()
	for i, a := range acls {
		if err := e.ApplySnapshotRecord(&metadata.ACLRecord{ID: event.UUID{byte(i), byte(i >> 8)}, ACL: a}); err !=
			nil {
			t.Fatal(err)
		}
	}
	return e.Image()
}

func readPrefix(name, host string) event.ACL {
	return event.ACL{
		Resource: event.ACLTopic, Pattern: event.ACLPrefixed, Name: name, Principal: "User:u", Host: host,
		Operation: event.ACLRead, Permission: event.ACLAllow,
	}
}

// One prefix must not hide another (KAFKA-14265). The ACLs span several leaves of the index.
func TestPrefixes_MatchALinearSearch(t *testing.T) {
	for step := int64(1); step < 8; step++ {
		var acls []event.ACL
		for n := step; n < 500; n += step {
			acls = append(acls, readPrefix(strconv.FormatInt(n, 3), "*"))
		}
		im := imageOf(t, acls...)
		for n := range int64(1000) {
			name, want := strconv.FormatInt(n, 3), []string{}
			for _, a := range slices.Backward(acls) {
				if strings.HasPrefix(name, a.Name) {
					want = append(want, a.Name)
				}
			}
			if got := slices.Collect(im.ACLPrefixes(event.ACLTopic, name)); !slices.Equal(got, want) {
				t.Fatalf("prefixes of %s: got %q, want %q", name, got, want)
			}
		}
	}
}

func TestHostsAndOpenDefault(t *testing.T) {
	for _, c := range []struct {
		host, client string
		want         bool
	}{
		{"127.0.0.5/8", "127.0.0.1", true}, {"::/0", "127.0.0.1", false}, {"localhost", "127.0.0.1", false},
		{"0:0:0:0:0:0:0:1", "::1", true}, {"2001:db8::/32", "2001:db8::7", true}, {"10.0.0.0/24", "10.0.1.0", false},
		{"localhost", "", false},
	} {
		p, client := &Policy{openDefault: true}, &event.Identity{Principal: "User:u", Host: c.client}
		im := imageOf(t, readPrefix("t", c.host))
		if p.Operations(im, client, event.ACLTopic, "t1").Has(event.ACLRead) != c.want ||
			p.Operations(im, client, event.ACLTopic, "uncovered") != allOperations {
			t.Errorf("wrong decision for %+v", c)
		}
	}
}

func TestRequestWithoutARuleIsNotServed(t *testing.T) {
	g := &Guard{policy: &Policy{openDefault: true}}
	if d := g.Screen(imageOf(t), &event.Identity{}, &event.PIDRequest{}, &event.Buf{}); d.Request != nil {
		t.Errorf("got %+v", d)
	}
}

func TestScreen_NodeOperations(t *testing.T) {
	g := &Guard{policy: &Policy{}, cache: map[cacheKey]event.ACLOperations{}}
	im := imageOf(t, event.ACL{
		Resource: event.ACLCluster, Pattern: event.ACLLiteral, Name: event.ACLClusterName, Principal: "User:u",
		Host: "*", Operation: event.ACLDescribe, Permission: event.ACLAllow,
	})
	var out event.Buf
	serves := func(principal string, op event.Operation) bool {
		return g.Screen(im, &event.Identity{Principal: principal}, op, &out).Request != nil
	}
	if !serves("User:u", &event.DescribeNode{}) || !serves("User:other", &event.DescribePrincipal{}) {
		t.Error("an allowed operation is denied")
	}
	if serves("User:other", &event.DescribeNode{}) || out.Audits()[0].Request != "DescribeNode" {
		t.Errorf("got audit entries %+v, want a denial of DescribeNode", out.Audits())
	}
}

func TestMetadata_WildcardIsDeniedWhileATopicIsHidden(t *testing.T) {
	all := allowOnTopic(event.ACLDescribe, event.ACLWildcard)
	cluster := allowOnTopic(event.ACLDescribe, event.ACLClusterName)
	cluster.Resource = event.ACLCluster
	deny := func(name string) event.ACL {
		a := allowOnTopic(event.ACLDescribe, name)
		a.Permission = event.ACLDeny
		return a
	}
	others := readPrefix("sec", event.ACLWildcard)
	others.Principal = "User:other"
	for name, c := range map[string]struct {
		openDefault bool
		acls        []event.ACL
		isDenied    bool
	}{
		"all are allowed":                {false, []event.ACL{cluster, all}, false},
		"one is denied":                  {false, []event.ACL{cluster, all, deny("secret")}, true},
		"a missing one is denied":        {false, []event.ACL{cluster, all, deny("missing")}, false},
		"no permission for the cluster":  {false, []event.ACL{all, deny("secret")}, false},
		"open default":                   {true, nil, false},
		"open default, with other users": {true, []event.ACL{others}, true},
	} {
		e := imageOf(t, c.acls...).Edit()
		if err := e.ApplySnapshotRecord(&metadata.TopicRecord{Name: "secret", ID: event.UUID{1}}); err != nil {
			t.Fatal(err)
		}
		g := &Guard{policy: &Policy{openDefault: c.openDefault}, cache: map[cacheKey]event.ACLOperations{}}
		req := &event.Metadata{Topics: []event.MetadataTopic{{Name: event.ACLWildcard}}}
		var out event.Buf
		d := g.Screen(e.Image(), &event.Identity{Principal: "User:u"}, req, &out)
		if isDenied := len(d.Request.(*event.Metadata).Topics) == 0; isDenied != c.isDenied {
			t.Errorf("%s: denied is %t, want %t", name, isDenied, c.isDenied)
		}
		if c.isDenied && !strings.Contains(out.Audits()[0].Detail, "secret") {
			t.Errorf("%s: the audit entries %+v do not name the topic", name, out.Audits())
		}
	}
}
