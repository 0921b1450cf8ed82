package peer

import "github.com/highwater-log/highwater/core/event"

// Limits bound what one line may hold and wait for. The zero value of a field means its default.
type Limits struct {
	// Asked is how many questions may be without an answer. A further one is lost at once. Default 64.
	Asked int
	// Answer is the largest answer, in bytes. Default 128 MiB.
	Response int
	// Dial is how long a connection may take to be made. Default one second.
	Dial event.Time
	// Patience is how long nothing may come of an answer, from the question on. Default two seconds.
	Timeout event.Time
	// Pause is how long the line rests after a first attempt that came to nothing, LongPause the most that this grows to. Defaults 4 and
	// 128 milliseconds.
	Pause, LongPause event.Time
	// Memory is where answers of more than 16 KiB come from. Default: the collector.
	Memory Memory
}

// Memory is what lines share to receive large answers. Take gives at least size bytes, whatever is in them. Give takes them back: the line's, where
// an answer needs more, and the driver's, when the event whose Data they are has been dealt with. What is never given back is the collector's.
type Memory interface {
	Take(size int) []byte
	Give(b []byte)
}

func (l Limits) withDefaults() Limits {
	number := func(v *int, def int) {
		if *v == 0 {
			*v = def
		}
	}
	span := func(v *event.Time, def event.Time) {
		if *v == 0 {
			*v = def
		}
	}
	number(&l.Asked, 64)
	number(&l.Response, 128<<20)
	span(&l.Dial, event.Second)
	span(&l.Timeout, 2*event.Second)
	span(&l.Pause, 4*event.Millisecond)
	span(&l.LongPause, 128*event.Millisecond)
	return l
}
