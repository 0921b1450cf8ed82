// Package console serves the web console at /console/: the files in static, which need no build step, and the JSON
// routes that they call. Those routes are not a stable interface.
//
// To add a page, add its route in Mount, a module in static/pages, and that module's name in static/app.js. Build
// elements with static/ui.js: the Content-Security-Policy makes every conversion of a string to markup fail.
//
// A route follows these rules:
//
//   - It calls the logic in server/admin with the caller's Kafka client. State from anywhere else needs
//     gateway.Request.Allowed.
//   - It returns no secret, and takes no path or URL.
//   - It bounds a list with filterRows, which static/listing.js shows.
//   - It changes something only for POST or DELETE. The page asks first in a dialog, with a preview if the effect is
//     not obvious, and with confirmDeletion if records or credentials would be lost.
package console
