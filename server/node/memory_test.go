package node

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/highwater-log/highwater/net/kafka"
)

func TestMemoryPressure_DelaysOnlyRecords(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var requests []request
		for _, key := range []kafka.Key{
			kafka.KeyProduce, kafka.KeyFetch, kafka.KeyShareFetch, kafka.KeyShareAcknowledge, kafka.KeyMetadata,
		} {
			requests = append(requests, request{frame: []byte{0, byte(key), 0, 0, 0, 0, 0, 0}})
		}
		var p memoryPressure
		for exceeded, want := range map[bool]time.Duration{false: 0, true: 3 * pressureDelay} {
			p.exceeded.Store(exceeded)
			began := time.Now()
			p.delay(requests)
			if time.Since(began) != want {
				t.Errorf("exceeded %t: waited %v, want %v", exceeded, time.Since(began), want)
			}
		}
	})
}
