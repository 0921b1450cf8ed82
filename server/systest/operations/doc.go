// Package operations runs the commands of docs/operating/guide.md under verified load, and those of
// docs/using/connect.md, which connect Java, Python and Go programs to the cluster that the guide installs.
//
//	the test, its clients and the guide's shell --- bridge --+-- b1: own network, /etc, /usr/bin, /var and /mnt
//	                                                         +-- ... b5
//
// Scripts in testdata stand in for ssh and systemctl. Everything else that the pages name is the real program. Only
// the commands that download client libraries run in the network in which the test was started.
package operations
