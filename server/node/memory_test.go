package node

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/highwater-log/highwater/net/kafka"
)

func TestBudget_LongPollDoesNotBlockOversizedRequest(t *testing.T) {
	b := newBudget(100, wholePool)
	b.acquire("a", 1)
	b.acquire("a", 200)
	if b.inUse() != 201 {
		t.Errorf("%d bytes are held, want 201", b.inUse())
	}
}

func TestBudget_SmallRequestsDoNotStarveLargeOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBudget(100, wholePool)
		b.acquire("a", 50)
		for _, n := range []int64{95, 10} {
			go b.acquire("a", n)
			time.Sleep(time.Second)
		}
		if b.inUse() != 50 || !b.starved() {
			t.Errorf("%d bytes are held, want 50 and a starved caller", b.inUse())
		}
		for _, step := range [][2]int64{{50, 95}, {95, 10}} {
			b.release("a", step[0])
			if b.inUse() != step[1] {
				t.Errorf("%d bytes are held, want %d", b.inUse(), step[1])
			}
		}
	})
}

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
