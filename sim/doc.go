// Package sim holds only this map of the simulator, which runs the production brokers on simulated disks, networks and
// clocks. A package imports only those beside or below it.
//
//	sweep  shrink  mutation  regress        many runs: seeds, smaller plans, planted bugs, saved plans
//	world                                   Run, the one function that runs a plan
//	scenario  check                         the optional parts of a run; the checkers of a plan
//	highwatertest  shape  capacity          clusters without a plan: for applications, cluster files and loads
//	check/external  timeline  load          the checkers that need no plan; the story of a run; clients with a rate
//	workload                                the clients of a plan
//	cluster                                 hosts, links and an object store; Inject, Hooks, Count and Report
//	ledger  waiver                          what has happened to the logs; what the faults may have cost
//	netsim  resource  trace  actor          links and hosts with limits; the digest; coroutines and round trips
//	fault  disk                             plans, and the faults and triggers in them; the simulated disk
//
// Below check, packages reference and coordinators compare each step of a broker with a model, and several checkers
// share committed.
//
// Package conform tests the simulated disk against real ones. Package probe lists the probes, and packages footprint
// and pretty measure and print values for checkers.
//
// Each of these words has one meaning:
//
//	plan          the configuration, operations and faults of one run
//	fault         a failure of a host or the network, such as a crash; its trigger says when it happens
//	scenario      an optional part of a run that acts, such as an outage, a mirror or an operator
//	checker       code that only observes, and reports violations of properties
//	canary        a client whose progress shows that the cluster is available
//	goal          a state that the cluster must keep approaching while no fault keeps it from acting
//	probe         a named branch of the code, which a run reaches or not; probes measure coverage
//	waiver        a record that a fault may have caused a certain loss, which is then no violation
//	exemption     a case that a checker does not check, for example because a waiver covers it
//	intervention  a repair that the simulated operator makes after a halt that a fault explains
//	excused       the waived violations and the interventions of a run
//	ledger        the record of every append, commit and election, from which checkers know what is true
//	verdict       ok, or the first violation that no waiver covers
//	digest        a hash of all steps, which is equal for equal runs
//	mutant        a planted bug, which the checkers must detect
//
// docs/CONTRIBUTING.md follows one fault from a plan to its verdict.
package sim
