package objectstore

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
)

// ProbePrefix starts the key of a Probe's object. The dot keeps a leftover from counting as content of a location.
const ProbePrefix = ".highwater-probe-"

// ErrOverwrites is wrapped by the error for a store that ignores PutOptions.IfAbsent.
var ErrOverwrites = errors.New("ignores create-only writes")

// Probe finds out whether a store honors PutOptions.IfAbsent. It touches only one key, which it has drawn at
// random, so it destroys nothing of others and leaves at most one object, however often it fails.
type Probe struct {
	store Store
	key   string
}

// NewProbe returns a Probe for store. It sends no request.
func NewProbe(store Store) Probe { return Probe{store, ProbePrefix + rand.Text()} }

// Run writes an object twice, reads it and deletes it. The error names the store and wraps ErrOverwrites if the second
// write has replaced the first. After any other error, Run may be repeated.
//
// The deletion names no version, so object lock allows it. Such a bucket keeps a few bytes until their retention ends.
func (p Probe) Run(ctx context.Context) error {
	err := p.writeTwice(ctx)
	deleteErr := p.store.Delete(ctx, []string{p.key})
	return cmp.Or(err, deleteErr)
}

func (p Probe) writeTwice(ctx context.Context) error {
	first, second := []byte("first"), []byte("second")
	for _, data := range [][]byte{first, second} {
		if err := p.store.Put(ctx, p.key, data, PutOptions{IfAbsent: true}); err != nil {
			return err
		}
	}
	stored := make([]byte, len(second))
	n, err := p.store.Get(ctx, p.key, 0, stored)
	if err == nil && !bytes.Equal(stored[:n], first) {
		return fmt.Errorf("the store %v %w", p.store, ErrOverwrites)
	}
	return err
}
