package gateway

import (
	"net/http/httptest"
	"testing"
)

func TestReserveBuffer_ChargesForTheWholeBuffer(t *testing.T) {
	g := New(openBroker{}, Options{Bytes: 1 << 30})
	r := &Request{Request: httptest.NewRequest("GET", "/", nil), gateway: g}
	for size := 0; size <= MaxBodyBytes; size += 1 + size/9 {
		GiveBuffer(make([]byte, size, size+size/2))
		b, release, err := r.ReserveBuffer(size)
		if err != nil {
			t.Fatal(err)
		}
		reserved := int(g.bufferedBytes.used())
		if len(b) != 0 || cap(b) < size || cap(b) != reserved || reserved > max(8, size+size/4) {
			t.Errorf("size %d: length %d, capacity %d, reserved %d", size, len(b), cap(b), reserved)
		}
		release()
	}
}
