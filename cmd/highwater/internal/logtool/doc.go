// Package logtool implements `highwater log`, which dumps and verifies the files of a stopped broker without
// modifying them. Start reading at offline.go and verify.go.
package logtool
