package gateway

import "testing"

func TestTakeBuffer_HasRoomForAnySize(t *testing.T) {
	for _, size := range []int{0, 1, 3, 4, 5} {
		GiveBuffer(make([]byte, 1, 3))
		if b := TakeBuffer(size); len(b) != 0 || cap(b) < size {
			t.Errorf("size %d: got a length of %d and a capacity of %d", size, len(b), cap(b))
		}
	}
}
