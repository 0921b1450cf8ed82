// Package console serves the web console at /console/: the files in static, which need no build step, and the JSON
// routes that they call. Those routes are not a stable interface.
//
// To add a page, add its route in Mount, a module in static/pages, and that module's name in static/app.js. Build
// elements with static/ui.js: the Content-Security-Policy makes every conversion of a string to markup fail.
package console
