// Package web tests the HTTP API and the console on real brokers. The tests that need Chromium, kcat or schemathesis
// need TEST_SIZE=ci.
package web
