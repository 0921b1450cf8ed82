// Package featuretool implements "highwater cluster features" and "highwater cluster finalize".
package featuretool
