// Package logdirtool implements "highwater cluster log-dirs".
package logdirtool
