package objectstore

import (
	"strings"
	"testing"
)

func TestOpen_DoesNotQuoteCredentials(t *testing.T) {
	for _, url := range []string{
		"s3://key:secret@bucket", "key:secret@bucket/prefix", "s3:/key:secret@bucket", "s3://secret:1/2@bucket",
		"s3://bucket?key=secret",
	} {
		if _, err := Open(Config{URL: url}); err == nil || strings.Contains(err.Error(), "secret") {
			t.Errorf("%s: %v", url, err)
		}
	}
}
