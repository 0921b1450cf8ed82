package objectstore

import (
	"encoding/json"
	"errors"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/minio/minio-go/v7/pkg/credentials"
)

// roleFixture is a bucket whose credentials last an hour and come from a container's endpoint, on a clock that the test
// sets.
type roleFixture struct {
	store    *bucket
	elapsed  atomic.Int64
	failing  atomic.Bool  // the endpoint responds with 503
	unsigned atomic.Int32 // requests
}

func newRoleFixture(t *testing.T) *roleFixture {
	f := &roleFixture{}
	now := func() time.Time { return time.Now().Add(time.Duration(f.elapsed.Load())) }
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.URL.Path == "/role" && f.failing.Load():
			w.WriteHeader(http.StatusServiceUnavailable)
		case r.URL.Path == "/role":
			json.NewEncoder(w).Encode(map[string]any{
				"AccessKeyId": "key", "SecretAccessKey": "secret", "Token": "token", "Expiration": now().Add(time.Hour),
			})
		case r.Header.Get("Authorization") == "":
			f.unsigned.Add(1)
			w.WriteHeader(http.StatusForbidden)
		}
	}))
	t.Cleanup(server.Close)
	for _, entry := range os.Environ() {
		if name, _, _ := strings.Cut(entry, "="); strings.HasPrefix(name, "AWS_") {
			t.Setenv(name, "")
		}
	}
	t.Setenv("HOME", t.TempDir())
	t.Setenv("AWS_CONTAINER_CREDENTIALS_FULL_URI", server.URL+"/role")
	store, err := Open(Config{URL: "s3://bucket", Endpoint: server.URL, Region: "us-east-1"})
	if err != nil {
		t.Fatal(err)
	}
	f.store = store.(*bucket)
	f.store.keys.now = now
	f.store.keys.sources[2].provider.(*credentials.IAM).CurrentTime = now
	return f
}

// putAt writes an object at a time since the start, and then waits for any refresh that this has started.
func (f *roleFixture) putAt(t *testing.T, elapsed time.Duration) error {
	f.elapsed.Store(int64(elapsed))
	err := f.store.Put(t.Context(), "key", []byte("data"), PutOptions{})
	f.store.keys.mu.Lock()
	refreshing := f.store.keys.refreshing
	f.store.keys.mu.Unlock()
	if refreshing != nil {
		<-refreshing
	}
	return err
}

// The chain of minio-go 7.4.1 sends unsigned requests once 80% of the lifetime have passed and a refresh fails. The
// report is https://github.com/redpanda-data/redpanda/issues/8386.
func TestCredentials_AreUsedUntilTheyExpire(t *testing.T) {
	f := newRoleFixture(t)
	for _, step := range []struct {
		minutes time.Duration
		failing bool
		want    string
	}{
		{0, false, ""}, {50, true, ""}, {59, true, ""},
		{61, true, "the role of AWS_CONTAINER_CREDENTIALS_FULL_URI: 503 Service Unavailable"},
		{62, false, ""},
		{115, false, ""}, {130, true, ""}, // The refresh at 115 minutes has succeeded.
	} {
		f.failing.Store(step.failing)
		err := f.putAt(t, step.minutes*time.Minute)
		if step.want == "" && err != nil ||
			step.want != "" && (!errors.Is(err, ErrUnavailable) || !strings.Contains(err.Error(), step.want)) {
			t.Errorf("after %d minutes: got the error %v, want %q", step.minutes, err, step.want)
		}
	}
	if n := f.unsigned.Load(); n > 0 {
		t.Errorf("%d requests were unsigned, want none", n)
	}
}

func TestCredentials_FailingSourceIsNotSkipped(t *testing.T) {
	for want, prepare := range map[string]func(*roleFixture){
		"503 Service Unavailable": func(f *roleFixture) { f.failing.Store(true) },
		"the shared credentials file: profile has partial static credentials": func(*roleFixture) {
			file := filepath.Join(t.TempDir(), "credentials")
			if err := os.WriteFile(file, []byte("[default]\naws_access_key_id=key\n"), 0o600); err != nil {
				t.Fatal(err)
			}
			t.Setenv("AWS_SHARED_CREDENTIALS_FILE", file)
		},
	} {
		f := newRoleFixture(t)
		prepare(f)
		if err := f.putAt(t, 0); err == nil || !strings.Contains(err.Error(), want) || f.unsigned.Load() > 0 {
			t.Errorf("got the error %v after %d unsigned requests, want %q after none", err, f.unsigned.Load(), want)
		}
	}
}

func TestCredentials_OtherProfilesDoNotHideTheRole(t *testing.T) {
	f := newRoleFixture(t)
	file := filepath.Join(t.TempDir(), "credentials")
	if err := os.WriteFile(file, []byte("[other]\naws_access_key_id=key\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	t.Setenv("AWS_SHARED_CREDENTIALS_FILE", file)
	if err := f.putAt(t, 0); err != nil {
		t.Errorf("got the error %v, want the credentials of the role", err)
	}
}

// A store that needs no credentials stays usable, and the denial of another says why the request had none.
func TestCredentials_DenialOfAnAnonymousRequestNamesTheCause(t *testing.T) {
	f := newRoleFixture(t)
	f.failing.Store(true)
	f.store.keys.sources[2].isAbsent = func(error) bool { return true } // like the role of an instance
	err := f.putAt(t, 0)
	if err == nil || !strings.Contains(err.Error(), "no credentials were found") ||
		!strings.Contains(err.Error(), "503") || f.unsigned.Load() != 1 {
		t.Errorf("got the error %v after %d unsigned requests, want the 503 after one", err, f.unsigned.Load())
	}
}

// The role of the fixture is on loopback, and has credentials that must not replace those of the profile.
func TestCredentials_ProfileIsNotReplacedByTheRole(t *testing.T) {
	const role, keys = "role_arn=arn:aws:iam::1:role/r\n", "aws_access_key_id=a\naws_secret_access_key=b\n"
	for _, test := range []struct{ profile, config, want string }{
		{"other", "[profile other]\nsource_profile=base\n" + role + "[profile base]\n" + keys, "role_arn is not"},
		{"other", "[profile other]\nsource_profile=other\n" + role + keys, "role_arn is not supported"},
		{"", "[default]\n" + role, "role_arn is not supported"},
		{"other", "[profile other]\nregion=x\n", "has no keys"},
		{"", "[default]\nregion=x\n[profile other]\n" + role, ""},
		{"other", "[default]\n" + role + "[profile other]\n" + keys, ""},
	} {
		f, file := newRoleFixture(t), filepath.Join(t.TempDir(), "config")
		if err := os.WriteFile(file, []byte(test.config), 0o600); err != nil {
			t.Fatal(err)
		}
		t.Setenv("AWS_CONFIG_FILE", file)
		t.Setenv("AWS_PROFILE", test.profile)
		err := f.putAt(t, 0)
		if (err == nil) != (test.want == "") || err != nil && !strings.Contains(err.Error(), test.want) {
			t.Errorf("%+v: got the error %v", test, err)
		}
	}
}
