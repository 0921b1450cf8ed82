package api

import (
	"testing"

	"github.com/highwater-log/highwater/net/kafka"
)

func FuzzCommitTier(f *testing.F) { fuzzPeerAPI(f, kafka.KeyCommitTier) }
