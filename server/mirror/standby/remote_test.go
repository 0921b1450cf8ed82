package standby

import (
	"io"
	"net/http"
	"net/http/httptest"
	"sync"
	"testing"
)

func TestRemoteRegistry_RepeatsEachRefusedRequest(t *testing.T) {
	for _, status := range []int{http.StatusTooManyRequests, http.StatusServiceUnavailable, http.StatusNotFound} {
		var seen sync.Map
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			_, again := seen.LoadOrStore(r.URL.String(), true)
			body := map[string]string{
				"/subjects": `["a"]`, "/subjects/a/versions": "[1]",
				"/subjects/a/versions/1": `{"id":7,"schema":"\"int\""}`,
				"/config/a":              `{"compatibilityLevel":"FULL"}`,
			}[r.URL.Path]
			switch {
			case !again && (status != http.StatusNotFound || subjectPath.MatchString(r.URL.Path)):
				http.Error(w, "from a proxy", status)
			case body == "":
				http.Error(w, `{"error_code":40401}`, http.StatusNotFound)
			default:
				io.WriteString(w, body)
			}
		}))
		t.Cleanup(server.Close)
		var pace Pace
		remote := NewRemoteRegistry(server.URL, "", nil, &pace)
		t.Cleanup(remote.Close)
		c, err := remote.Catalog(t.Context())
		if err != nil || len(c.Versions) != 1 || c.Versions[0].Deleted || c.Settings["a"].Level != "FULL" {
			t.Errorf("status %d: got %+v and the error %v", status, c, err)
		}
		if isPaced := pace.until.Load() != 0; isPaced != (status == http.StatusTooManyRequests) {
			t.Errorf("status %d: paced is %t", status, isPaced)
		}
	}
}
