package device

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"testing"

	"pgregory.net/rapid"
)

func TestImage(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		const sectors = 8
		m, err := newImage(atomicBelow + sectors*Sector)
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = m.close() }() // in memory only
		boot := m.powerOn()
		var states [sectors][]byte // per sector: the flushed fill byte, then the unflushed ones
		for i := range states {
			states[i] = []byte{0}
		}
		dropFlushes := rapid.Bool().Draw(t, "dropFlushes")
		m.dropFlushes = dropFlushes
		for n := range rapid.IntRange(0, 20).Draw(t, "requests") {
			if rapid.IntRange(0, 4).Draw(t, "flush") == 0 {
				if !m.flush(boot) {
					t.Fatal("a flush failed")
				}
				for i := range states {
					if !dropFlushes {
						states[i] = states[i][len(states[i])-1:]
					}
				}
				continue
			}
			at := rapid.IntRange(0, sectors-1).Draw(t, "at")
			length := rapid.IntRange(1, sectors-at).Draw(t, "length")
			if !m.write(boot, bytes.Repeat([]byte{byte(n + 1)}, length*Sector), atomicBelow+int64(at)*Sector) {
				t.Fatal("a write failed")
			}
			for i := at; i < at+length; i++ {
				states[i] = append(states[i], byte(n+1))
			}
		}
		now := sectorsOf(t, m, boot)
		for i := range states {
			if now[i] != states[i][len(states[i])-1] {
				t.Fatalf("sector %d reads %d, wrote %v", i, now[i], states[i])
			}
		}
		loss := RandomLoss(rand.New(rand.NewPCG(rapid.Uint64().Draw(t, "seed"), 0)))
		m.mu.Lock()
		m.losePower(loss)
		m.mu.Unlock()
		close(m.resume)
		if m.write(boot, make([]byte, Sector), 0) || m.flush(boot) {
			t.Fatal("request succeeded without power")
		}
		after := sectorsOf(t, m, m.powerOn())
		for i, s := range states {
			switch {
			case !slices.Contains(s, after[i]):
				t.Fatalf("sector %d holds %d, allowed %v (%s)", i, after[i], s, loss)
			case loss.Kept == 0 && after[i] != s[0]:
				t.Fatalf("sector %d: got %d, want the first of %v", i, after[i], s)
			case loss.Kept == 16 && after[i] != s[len(s)-1]:
				t.Fatalf("sector %d: want the last of %v", i, s)
			}
		}
		if m.write(boot, make([]byte, Sector), 0) {
			t.Fatal("request from an earlier boot succeeded")
		}
	})
}

// sectorsOf returns the fill byte of each sector.
func sectorsOf(t *rapid.T, m *image, boot int) []byte {
	p := make([]byte, m.size-atomicBelow)
	if !m.read(boot, p, atomicBelow) {
		t.Fatal("a read failed")
	}
	var fills []byte
	for s := range slices.Chunk(p, Sector) {
		if !bytes.Equal(s, bytes.Repeat(s[:1], Sector)) {
			t.Fatal("a torn sector")
		}
		fills = append(fills, s[0])
	}
	return fills
}

// Writes below atomicBelow are never torn; other writes can be.
func TestImage_AtomicBelow(t *testing.T) {
	for _, at := range []int64{0, atomicBelow} {
		torn := false
		for seed := range uint64(50) {
			m, err := newImage(2 * atomicBelow)
			if err != nil {
				t.Fatal(err)
			}
			m.write(m.powerOn(), bytes.Repeat([]byte{1}, 2*Sector), at)
			m.losePower(Loss{Seed: seed, Kept: 8})
			close(m.resume)
			p := make([]byte, 2*Sector)
			if !m.read(m.powerOn(), p, at) {
				t.Fatal("a read failed")
			}
			torn = torn || p[0] != p[Sector]
			if err := m.close(); err != nil {
				t.Error(err)
			}
		}
		if torn != (at == atomicBelow) {
			t.Errorf("a write at %d: torn=%t", at, torn)
		}
	}
}

// The request that triggers an armed power loss is not acknowledged, and its data may or may not survive.
func TestImage_Arm(t *testing.T) {
	for _, kept := range []int{0, 16} {
		m, err := newImage(2 * Sector)
		if err != nil {
			t.Fatal(err)
		}
		boot := m.powerOn()
		m.left, m.loss = 2, Loss{Kept: kept}
		if !m.write(boot, bytes.Repeat([]byte{1}, Sector), 0) {
			t.Fatal("power was lost too early")
		}
		acked := make(chan bool)
		go func() { acked <- m.write(boot, bytes.Repeat([]byte{2}, Sector), 0) }()
		<-m.powerLost
		close(m.resume)
		if <-acked {
			t.Error("acknowledged without power")
		}
		p := make([]byte, 1)
		if !m.read(m.powerOn(), p, 0) || int(p[0]) != kept/8 {
			t.Errorf("kept %d/16: the sector holds %d", kept, p[0])
		}
		if err := m.close(); err != nil {
			t.Error(err)
		}
	}
}
