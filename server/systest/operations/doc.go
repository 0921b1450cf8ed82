// Package operations runs the commands of docs/operating/guide.md under verified load.
//
//	the test, its clients and the guide's shell --- bridge --+-- b1: own network, /etc, /usr/bin and /mnt
//	                                                         +-- ... b5
//
// Scripts in testdata stand in for ssh and systemctl. Everything else that the guide names is the real program.
package operations
