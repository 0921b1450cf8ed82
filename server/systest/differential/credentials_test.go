package differential

import "github.com/twmb/franz-go/pkg/kmsg"

func init() { register(scenario{"credentials", 3, credentials}) }

func credentials(s *session) {
	type (
		upsertion = kmsg.AlterUserSCRAMCredentialsRequestUpsertion
		deletion  = kmsg.AlterUserSCRAMCredentialsRequestDeletion
	)
	describe := func(label string, times int) {
		user := kmsg.DescribeUserSCRAMCredentialsRequestUser{Name: s.name}
		users := []kmsg.DescribeUserSCRAMCredentialsRequestUser{user, user}
		s.do(label, &kmsg.DescribeUserSCRAMCredentialsRequest{Users: users[:times]})
	}
	alter := func(label string, deletions []deletion, upsertions ...upsertion) {
		s.change(label, &kmsg.AlterUserSCRAMCredentialsRequest{Deletions: deletions, Upsertions: upsertions})
		describe(label, 1)
	}
	set := func(name string, mechanism int8, iterations int32) upsertion {
		return upsertion{
			Name: name, Mechanism: mechanism, Iterations: iterations, Salt: []byte("s"), SaltedPassword: []byte("p"),
		}
	}
	remove := []deletion{{Name: s.name, Mechanism: 1}}
	alter("nothing", nil)
	alter("delete unknown", remove)
	alter("empty name", nil, set("", 1, 4096))
	alter("unknown mechanism", nil, set(s.name, 0, 4096))
	alter("few iterations", nil, set(s.name, 1, 4095))
	alter("many iterations", nil, set(s.name, 2, 16385))
	alter("set twice", nil, set(s.name, 1, 4096), set(s.name, 1, 4096))
	alter("create", nil, set(s.name, 1, 4096))
	alter("replace", nil, set(s.name, 1, 16384))
	alter("set and delete", remove, set(s.name, 1, 4096))
	describe("named twice", 2)
	alter("delete", remove)
	s.do("without SASL", &kmsg.SASLHandshakeRequest{Mechanism: "PLAIN"})
	s.do("without SASL", &kmsg.SASLAuthenticateRequest{})
}
