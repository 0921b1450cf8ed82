// Package apply makes the topics, configs, ACLs and quotas of a cluster match a file.
//
//	cluster --Export--> clusterfile.Resources --NewPlan--> Plan --Apply--> cluster
//
// NewPlan changes nothing: it compares, has the brokers validate, and counts what would be deleted. A plan with a
// problem cannot be applied. Requests cover many objects each. Start reading at NewPlan.
package apply
