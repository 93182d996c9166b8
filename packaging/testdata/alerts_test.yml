# For promtool test rules. host1 is healthy, but sees host3 down. host2 has every fault. host3 is off.
rule_files: [../alerts.yml]
tests:
  - interval: 1m
    input_series:
      - {series: 'up{job="dnet", instance="host1"}', values: 1+0x70}
      - {series: 'up{job="dnet", instance="host3"}', values: 0+0x70}
      - {series: 'up{job="other", instance="host1"}', values: 0+0x70}
      - {series: 'libnetwork_cluster_quorum{instance="host1"}', values: 1+0x70}
      - {series: 'libnetwork_cluster_quorum{instance="host2"}', values: 0+0x70}
      - {series: 'libnetwork_etcd_member_up{instance="host1", member="one"}', values: 1+0x70}
      - {series: 'libnetwork_etcd_member_up{instance="host1", member="three"}', values: 0+0x70}
      - {series: 'libnetwork_etcd_member_up{instance="host2", member="three"}', values: 0+0x70}
      - {series: 'libnetwork_etcd_members_wanted{instance="host1"}', values: 3+0x70}
      - {series: 'libnetwork_etcd_alarm{instance="host1", alarm="CORRUPT"}', values: 0+0x70}
      - {series: 'libnetwork_etcd_alarm{instance="host1", alarm="NOSPACE"}', values: 1+0x70}
      - {series: 'libnetwork_etcd_alarm{instance="host2", alarm="NOSPACE"}', values: 1+0x70}
      # The backend of web hangs, api has one ready backend left, and jobs is stopped.
      - {series: 'libnetwork_service_members{instance="host1", network="shop", service="web", state="ready"}', values: 0+0x70}
      - {series: 'libnetwork_service_members{instance="host1", network="shop", service="web", state="out"}', values: 1+0x70}
      - {series: 'libnetwork_service_members{instance="host1", network="shop", service="api", state="ready"}', values: 1+0x70}
      - {series: 'libnetwork_service_members{instance="host1", network="shop", service="api", state="out"}', values: 1+0x70}
      - {series: 'libnetwork_service_members{instance="host1", network="shop", service="jobs", state="ready"}', values: 0+0x70}
      - {series: 'libnetwork_service_members{instance="host1", network="shop", service="jobs", state="out"}', values: 0+0x70}
      # Nobody holds .100, and the holder of .101 is off. host2 does not see that host1 holds .102.
      - {series: 'libnetwork_cluster_floating_address_held{instance="host1", address="192.0.2.100", holder=""}', values: 0+0x70}
      - {series: 'libnetwork_cluster_floating_address_held{instance="host2", address="192.0.2.100", holder=""}', values: 0+0x70}
      - {series: 'libnetwork_cluster_floating_address_held{instance="host1", address="192.0.2.101", holder="host3"}', values: 0+0x70}
      - {series: 'libnetwork_cluster_floating_address_held{instance="host1", address="192.0.2.102", holder="host1"}', values: 1+0x70}
      - {series: 'libnetwork_cluster_floating_address_held{instance="host2", address="192.0.2.102", holder=""}', values: 0+0x70}
      # The holder and the error of .103 keep changing. The command of .104 fails once.
      - {series: 'libnetwork_cluster_floating_command_failing{instance="host1", address="192.0.2.103", holder="host1", error="exit status 7"}', values: 1 1 stale _ _ 1 1}
      - {series: 'libnetwork_cluster_floating_command_failing{instance="host1", address="192.0.2.103", holder="host2", error=""}', values: _ _ 0 stale}
      - {series: 'libnetwork_cluster_floating_command_failing{instance="host1", address="192.0.2.103", holder="host2", error="timeout"}', values: _ _ _ 1 1 stale}
      - {series: 'libnetwork_cluster_floating_command_failing{instance="host1", address="192.0.2.104", holder="host1", error="timeout"}', values: 1 stale}
      - {series: 'libnetwork_cluster_peer_up{instance="host1", host="host2", id="2"}', values: 1+0x70}
      - {series: 'libnetwork_cluster_peer_up{instance="host1", host="host3", id="3"}', values: 0+0x70}
      - {series: 'libnetwork_cluster_peer_up{instance="host2", host="host3", id="3"}', values: 0+0x70}
      - {series: 'libnetwork_cluster_certificate_expiry_timestamp_seconds{instance="host1"}', values: 10368000+0x70} # 120 days
      - {series: 'libnetwork_cluster_certificate_expiry_timestamp_seconds{instance="host2"}', values: 7689600+0x70} # 89 days
      - {series: 'libnetwork_addresses_available{instance="host1", network="shop", pool="10.1.0.0/24"}', values: 30+0x70}
      - {series: 'libnetwork_addresses_used{instance="host1", network="shop", pool="10.1.0.0/24"}', values: 220+0x70}
      - {series: 'libnetwork_addresses_available{instance="host2", network="ci", pool="10.2.0.0/24"}', values: 10+0x70}
      - {series: 'libnetwork_addresses_used{instance="host2", network="ci", pool="10.2.0.0/24"}', values: 240+0x70}
      - {series: 'libnetwork_background_failures{instance="host1"}', values: 0+0x70}
      - {series: 'libnetwork_background_failures{instance="host2"}', values: 1+0x70}
    promql_expr_test:
      # A restart fires nothing.
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 1m, exp_samples: []}
    alert_rule_test:
      - alertname: DnetDown
        eval_time: 3m
        exp_alerts:
          - exp_labels: {severity: critical, job: dnet, instance: host3}
            exp_annotations: {summary: "The daemon on host3 does not answer, so its containers may resolve no names."}
      - alertname: DnetNoQuorum
        eval_time: 3m
        exp_alerts:
          - exp_labels: {severity: critical, instance: host2}
            exp_annotations: {summary: "host2 has no quorum, so networks, services and policies cannot change there."}
      - alertname: DnetEtcdMemberDown
        eval_time: 6m
        exp_alerts:
          - exp_labels: {severity: warning, member: three}
            exp_annotations: {summary: "The etcd member three does not answer."}
      - alertname: DnetEtcdTooFewMembers
        eval_time: 11m
        exp_alerts:
          - exp_labels: {severity: warning}
            exp_annotations: {summary: "Only 2 of 3 etcd members vote, so one failure ends quorum."}
      - alertname: DnetEtcdAlarm
        eval_time: 3m
        exp_alerts:
          - exp_labels: {severity: critical, alarm: NOSPACE}
            exp_annotations: {summary: "etcd has the alarm NOSPACE, and refuses changes."}
      - alertname: DnetFloatingAddressUnheld
        eval_time: 3m
        exp_alerts:
          - exp_labels: {severity: critical, address: 192.0.2.100}
            exp_annotations: {summary: "No host holds the floating address 192.0.2.100."}
          - exp_labels: {severity: critical, address: 192.0.2.101}
            exp_annotations: {summary: "No host holds the floating address 192.0.2.101."}
      - alertname: DnetFloatingCommandFails
        eval_time: 6m
        exp_alerts:
          - exp_labels: {severity: critical, address: 192.0.2.103}
            exp_annotations: {summary: "The command that routes the floating address 192.0.2.103 keeps failing, so clients may not arrive."}
      - alertname: DnetPeerDown
        eval_time: 3m
        exp_alerts:
          - exp_labels: {severity: warning, host: host3, id: "3"}
            exp_annotations: {summary: "host3 answers no probes from 2 other hosts."}
      - alertname: DnetServiceNotReady
        eval_time: 3m
        exp_alerts:
          - exp_labels: {severity: critical, network: shop, service: web}
            exp_annotations: {summary: "Service web.shop has no ready backend, so its connections fail or go to a last resort."}
      - alertname: DnetCertificateExpires
        eval_time: 61m
        exp_alerts:
          - exp_labels: {severity: warning, instance: host2}
            exp_annotations: {summary: "The cluster certificate of host2 was not renewed, and has less than 90 days left."}
      - alertname: DnetAddressesLow
        eval_time: 16m
        exp_alerts:
          - exp_labels: {severity: warning, instance: host2, network: ci, pool: 10.2.0.0/24}
            exp_annotations: {summary: "Network ci on host2 has 4% of 10.2.0.0/24 free."}
      - alertname: DnetBackgroundFailures
        eval_time: 11m
        exp_alerts:
          - exp_labels: {severity: warning, instance: host2}
            exp_annotations: {summary: "host2 keeps failing to apply a change; dnet doctor names it."}
