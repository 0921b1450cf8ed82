// Package devcluster implements `highwater dev`, which runs a local cluster with one child process per broker.
package devcluster
