package tier

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/highwater-log/highwater/server/admin"
	"github.com/highwater-log/highwater/server/objectstore"
	"github.com/highwater-log/highwater/server/systest/harness/process"
	"github.com/highwater-log/highwater/server/systest/harness/s3"
	"github.com/highwater-log/highwater/server/systest/harness/target"
)

// A segment takes 8 s to upload, and the store refuses requests for 2 s of every 5. The report is
// https://github.com/AutoMQ/automq/issues/3177.
func TestSlowDown_UploadContinues(t *testing.T) {
	t.Parallel()
	const segment, records = 32 << 20, 33 << 20 / valueSize
	front := s3.New(t, s3.MinIO).NewFront(t, 2*time.Second, 5*time.Second)
	c := start(t, 3, objectstore.Config{URL: "s3://" + s3.Bucket, Endpoint: front.Endpoint},
		"remote.log.manager.copy.max.bytes.per.second=4194304")
	c.createTopic("t", 1, 3, "segment.bytes=33554432", "local.retention.bytes=4096")
	target.Must(t, c.produce("t", 1, 0, records))
	c.await("t", func(p admin.TieredPartition) bool {
		if sent := front.Uploaded.Load(); sent > segment*3/2 {
			t.Fatalf("the store has accepted %d bytes for a segment of %d, and the state is %+v", sent, segment, p)
		}
		return p.LocalStart > 0
	})
	if front.Refused.Load() == 0 {
		t.Error("no request was refused")
	}
}

// The report is https://github.com/redpanda-data/redpanda/issues/8386. The test is not parallel, because it changes the
// environment.
func TestRole_FailedRefreshIsReported(t *testing.T) {
	var failing atomic.Bool
	role := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if failing.Load() {
			w.WriteHeader(http.StatusServiceUnavailable)
			return
		}
		json.NewEncoder(w).Encode(map[string]any{
			"AccessKeyId": s3.Key, "SecretAccessKey": s3.Secret, "Expiration": time.Now().Add(10 * time.Second),
		})
	}))
	defer role.Close()
	front, static := s3.New(t, s3.MinIO).NewFront(t, 0, time.Second), process.Environment
	process.Environment = append(slices.Clip(static), "AWS_ACCESS_KEY_ID=", "AWS_SECRET_ACCESS_KEY=",
		"AWS_CONTAINER_CREDENTIALS_FULL_URI="+role.URL)
	c := start(t, 1, objectstore.Config{URL: "s3://" + s3.Bucket, Endpoint: front.Endpoint})
	process.Environment = static
	c.createTopic("t", 1, 1, allRemote...)
	target.Must(t, c.produce("t", 1, 0, 100))
	c.checkRecovery(100)

	failing.Store(true)
	target.Eventually(t, timeout, func() error {
		if n := front.Unsigned.Load(); n > 0 {
			t.Fatalf("the broker has sent %d unsigned requests, want none", n)
		}
		_, err := c.Try(t, 10, "tier status", "AWS_CONTAINER_CREDENTIALS_FULL_URI: 503 Service Unavailable")
		return err
	})
	target.Must(t, c.produce("t", 1, 100, 200))
	failing.Store(false)
	c.checkRecovery(200)
}
