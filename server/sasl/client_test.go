package sasl

import (
	"encoding/base64"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

func TestTokens_RenewsExpiredAndRejected(t *testing.T) {
	var requests, lifetime atomic.Int64
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if requests.Add(1) <= 2 { // The library itself tries two styles of authentication.
			w.WriteHeader(http.StatusServiceUnavailable)
			return
		}
		claims := fmt.Appendf(nil, `{"exp":%d}`, time.Now().Unix()+lifetime.Load())
		w.Header().Set("Content-Type", "application/json")
		fmt.Fprintf(w, `{"access_token":"a.%s.n%d"}`, base64.RawURLEncoding.EncodeToString(claims), requests.Load())
	}))
	defer server.Close()
	tokens, _ := GrantedTokens(server.URL, "id", "secret", "")
	m, _ := tokens.Mechanism("logicalCluster=lkc-1")
	login := func(accepted bool, want string) {
		t.Helper()
		session, first, err := m.Authenticate(t.Context(), "")
		if err != nil || !strings.Contains(string(first), want+"\x01logicalCluster=lkc-1\x01") {
			t.Fatalf("got %q and the error %v, want the token %s and the extension", first, err, want)
		}
		if accepted {
			_, _, _ = session.Challenge(nil)
		}
	}
	login(true, ".n3")
	lifetime.Store(3600)
	login(true, ".n4") // The first has expired.
	login(false, ".n4")
	login(false, ".n4") // A wrong audience must not flood the endpoint.
	tokens.offered = tokens.offered.Add(-rejectedAfter)
	login(true, ".n5")
}
