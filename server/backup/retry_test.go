package backup

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/highwater-log/highwater/core/backup"
	"github.com/highwater-log/highwater/server/admin"
)

func TestRetry_EndsAtOnceOnAnotherProduct(t *testing.T) {
	attempts := 0
	r := &Repository{RetryFor: time.Second}
	err := r.retry(t.Context(), Cluster{Timeout: time.Second}, func(context.Context) error {
		attempts++
		return admin.ErrNotHighwater
	})
	if attempts != 1 || !errors.Is(err, admin.ErrNotHighwater) || errors.Is(err, backup.ErrUnavailable) {
		t.Errorf("got %v after %d attempts, want ErrNotHighwater after one", err, attempts)
	}
}
