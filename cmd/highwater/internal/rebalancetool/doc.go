// Package rebalancetool implements "highwater cluster rebalance".
package rebalancetool
