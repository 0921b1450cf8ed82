// Package storagetool implements "highwater storage", which prepares local data directories after a loss.
package storagetool
