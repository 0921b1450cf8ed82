package broker_test

import (
	"github.com/highwater-log/highwater/core/broker"
	"github.com/highwater-log/highwater/core/coretest/brokertest"
)

func init() { broker.Tiny = brokertest.Tiny }
