// Package nfqueue receives the packets that firewall rules queue to user space (nfnetlink_queue), and returns their verdicts.
package nfqueue
