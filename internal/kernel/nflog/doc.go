// Package nflog reads the packets that firewall rules log to a group (nfnetlink_log).
package nflog
