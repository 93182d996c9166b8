# Prometheus alert rules for dnet. They expect that the job "dnet" scrapes every host. See "Alerts" in the manual.
groups:
  - name: dnet
    rules:
      - alert: DnetDown
        expr: up{job="dnet"} == 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "The daemon on {{ $labels.instance }} does not answer, so its containers may resolve no names."

      - alert: DnetNoQuorum
        expr: libnetwork_cluster_quorum == 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has no quorum, so networks, services and policies cannot change there."

      # Every host reports the members and its peers. One alert for each is enough.
      - alert: DnetEtcdMemberDown
        expr: min by (member) (libnetwork_etcd_member_up) == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The etcd member {{ $labels.member }} does not answer."

      # A member that does not answer is still listed. These are the members that the cluster does not have at all.
      - alert: DnetEtcdTooFewMembers
        expr: min(count by (instance) (libnetwork_etcd_member_up) < on (instance) libnetwork_etcd_members_wanted)
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Only {{ $value }} of 3 etcd members vote, so one failure ends quorum."

      - alert: DnetEtcdAlarm
        expr: max by (alarm) (libnetwork_etcd_alarm) == 1
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "etcd has the alarm {{ $labels.alarm }}, and refuses changes."

      # A host sees no holder, or only one that is down, and no host says that it holds the address.
      - alert: DnetFloatingAddressUnheld
        expr: |
          count by (address) (
            libnetwork_cluster_floating_address_held{holder=""}
            or libnetwork_cluster_floating_address_held
              and on (instance, holder) label_replace(libnetwork_cluster_peer_up == 0, "holder", "$1", "host", "(.*)")
          ) unless on (address) libnetwork_cluster_floating_address_held == 1
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "No host holds the floating address {{ $labels.address }}."

      # Each holder and each error is a series of its own. The range bridges the first attempt of a new holder.
      - alert: DnetFloatingCommandFails
        expr: max by (address) (max_over_time(libnetwork_cluster_floating_command_failing[2m])) == 1
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "The command that routes the floating address {{ $labels.address }} keeps failing, so clients may not arrive."

      - alert: DnetPeerDown
        expr: count by (host, id) (libnetwork_cluster_peer_up == 0)
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.host }} answers no probes from {{ $value }} other hosts."

      # Every host reports each service. A service without any backend has been stopped.
      - alert: DnetServiceNotReady
        expr: |
          max by (network, service) (libnetwork_service_members{state="ready"}) == 0
          and max by (network, service) (libnetwork_service_members{state="out"}) > 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "Service {{ $labels.service }}.{{ $labels.network }} has no ready backend, so its connections fail or go to a last resort."

      # A certificate is renewed when it has four months left.
      - alert: DnetCertificateExpires
        expr: libnetwork_cluster_certificate_expiry_timestamp_seconds - time() < 90 * 86400
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "The cluster certificate of {{ $labels.instance }} was not renewed, and has less than 90 days left."

      - alert: DnetAddressesLow
        expr: libnetwork_addresses_available / (libnetwork_addresses_available + libnetwork_addresses_used) < 0.1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Network {{ $labels.network }} on {{ $labels.instance }} has {{ $value | humanizePercentage }} of {{ $labels.pool }} free."

      - alert: DnetBackgroundFailures
        expr: libnetwork_background_failures > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} keeps failing to apply a change; dnet doctor names it."
