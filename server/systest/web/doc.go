// Package web tests the HTTP API and the console on real brokers. The tests that need Chromium, kcat or schemathesis
// run only with make web.
package web
