package objectstore

import (
	"context"
	"errors"
	"testing"
)

// faultyStore can ignore IfAbsent and refuse deletions. The tests in server/systest/tier use real servers.
type faultyStore struct {
	Store
	overwrites bool
	deleteErr  error
}

func (s faultyStore) Put(ctx context.Context, key string, data []byte, o PutOptions) error {
	return s.Store.Put(ctx, key, data, PutOptions{IfAbsent: o.IfAbsent && !s.overwrites})
}

func (s faultyStore) Delete(ctx context.Context, keys []string) error {
	if s.deleteErr != nil {
		return s.deleteErr
	}
	return s.Store.Delete(ctx, keys)
}

func TestProbe_TouchesOnlyOneObjectOfItsOwn(t *testing.T) {
	denied := errors.New("access is denied")
	for _, test := range []struct {
		store   faultyStore
		want    error
		objects int
	}{
		{faultyStore{}, nil, 1},
		{faultyStore{overwrites: true}, ErrOverwrites, 1},
		{faultyStore{deleteErr: denied}, denied, 2},
		{faultyStore{overwrites: true, deleteErr: denied}, ErrOverwrites, 2},
	} {
		store, err := Open(Config{URL: "file://" + t.TempDir()})
		if err == nil {
			err = store.Put(t.Context(), ProbePrefix+"OTHER", []byte("first"), PutOptions{})
		}
		if err != nil {
			t.Fatal(err)
		}
		test.store.Store = store
		probe := NewProbe(test.store)
		for range 2 {
			if err := probe.Run(t.Context()); !errors.Is(err, test.want) {
				t.Errorf("%+v: got %v, want %v", test.store, err, test.want)
			}
		}
		if objects, err := store.List(t.Context(), "", "", 0); err != nil || len(objects) != test.objects {
			t.Errorf("%+v: the store has %v (%v), want %d object(s)", test.store, objects, err, test.objects)
		}
	}
}
