package metadata

import (
	"fmt"

	"github.com/highwater-log/highwater/core/event"
)

func (e *Edit) registerBroker(r *RegisterBrokerRecord) error {
	if r.Broker < 0 {
		return fmt.Errorf("registration has negative broker ID %d", r.Broker)
	}
	old := e.im.Broker(r.Broker)
	if old != nil && r.Epoch <= old.Epoch {
		return fmt.Errorf("broker %d registers with epoch %d after epoch %d", r.Broker, r.Epoch, old.Epoch)
	}
	if old != nil && old.Slow {
		e.touchReplicas(r.Broker)
	}
	e.im.brokers.put(e.token, r.Broker, &Broker{
		Node:                 r.Broker,
		Epoch:                r.Epoch,
		Incarnation:          r.Incarnation,
		Endpoints:            r.Endpoints,
		Features:             r.Features,
		Rack:                 r.Rack,
		Fenced:               r.Fenced,
		InControlledShutdown: r.InControlledShutdown,
		Directories:          r.Directories,
		Offline:              r.Offline,
		Layout:               r.Layout,
		Slow:                 r.Slow,
	})
	return nil
}

// lookupRegistration returns broker id, or an error unless it is registered with the given epoch.
func (e *Edit) lookupRegistration(id event.NodeID, epoch int64) (*Broker, error) {
	b := e.im.Broker(id)
	if b == nil {
		return nil, fmt.Errorf("broker %d is not registered", id)
	}
	if b.Epoch != epoch {
		return nil, fmt.Errorf("broker %d is registered with epoch %d, not %d", id, b.Epoch, epoch)
	}
	return b, nil
}

func (e *Edit) unregisterBroker(r *UnregisterBrokerRecord) error {
	if _, err := e.lookupRegistration(r.Broker, r.Epoch); err != nil {
		return err
	}
	e.im.brokers.remove(e.token, r.Broker)
	return nil
}

func (e *Edit) changeBroker(r *BrokerRegistrationChangeRecord) error {
	old, err := e.lookupRegistration(r.Broker, r.Epoch)
	if err != nil {
		return err
	}
	b := *old
	b.Fenced, err = changeFlag(b.Fenced, r.Fenced)
	if err != nil {
		return err
	}
	b.InControlledShutdown, err = changeFlag(b.InControlledShutdown, r.InControlledShutdown)
	if err != nil {
		return err
	}
	b.Slow, err = changeFlag(b.Slow, r.Slow)
	if err != nil {
		return err
	}
	if b.Slow != old.Slow { // assignments list the slow replicas
		e.touchReplicas(b.Node)
	}
	if r.Offline != nil {
		b.Offline = r.Offline
	}
	if r.Layout != nil {
		b.Layout = r.Layout
	}
	if r.Directories != nil {
		b.Directories = r.Directories
	}
	e.im.brokers.put(e.token, r.Broker, &b)
	return nil
}

// changeFlag applies Kafka's three-valued change: -1 clears the flag, 0 keeps it, and 1 sets it.
func changeFlag(old bool, change int8) (bool, error) {
	switch change {
	case -1:
		return false, nil
	case 0:
		return old, nil
	case 1:
		return true, nil
	}
	return old, fmt.Errorf("invalid registration change %d: must be -1, 0 or 1", change)
}
