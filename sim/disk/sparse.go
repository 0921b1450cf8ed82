package disk

import "github.com/highwater-log/highwater/core/event"

// SetSparse makes the disk store no blocks of zeros, so that gigabytes of empty records take little memory. It then
// neither checks V-4 nor remembers its writes for HoldsDurably and EverHeld.
func (d *Disk) SetSparse() { d.sparse = true }

// writeSparse stores a copy of the whole blocks of data.
func (ino *inode) writeSparse(off int64, data []byte, at uint64, durable bool) {
	for i := range len(data) / event.BlockSize {
		var stored *page
		if p := (*page)(data[i*event.BlockSize:]); *p != zeroPage {
			stored = new(*p)
		}
		ino.put(int(off/event.BlockSize)+i, stored, at, durable)
	}
}
