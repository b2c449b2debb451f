# Alerts for Prometheus. Each says what one node sees, so several nodes may report one fault: group
# them by `alertname` in Alertmanager. The metrics are in docs/metrics.md.
groups:
  - name: ginnel
    rules:
      - alert: GinnelNodeDown
        expr: up{job="ginnel"} == 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} gives no metrics"
          description: "Run `ginnel status` on that host. If the node runs, check http.listen and http.users."
      - alert: GinnelHubDown
        expr: ginnel_hub_up == 0
        for: 30s
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} does not reach the hub {{ $labels.hub }}"
          description: "`ginnel why {{ $labels.hub }}` on that node says what was tried."
      - alert: GinnelNoHub
        expr: max without (hub) (ginnel_hub_up) == 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} reaches no hub"
          description: "Only its existing direct paths work. Run `ginnel doctor` on that node."
      - alert: GinnelNoMaster
        expr: ginnel_master_present == 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} knows no Master"
          description: "It gets no locks. `ginnel hubs` shows which voters are down."
      - alert: GinnelPathLossy
        expr: ginnel_peer_loss_ratio > 0.05
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} loses {{ $value | humanizePercentage }} of its packets to {{ $labels.peer }}"
          description: "`ginnel bench {{ $labels.peer }}` measures what the path still carries."
      # Idle pairs use a relay by design, so only traffic counts.
      - alert: GinnelTrafficRelayed
        expr: >-
          ginnel_peer_path_info{path=~"relay-.*"}
          and ignoring (path, via) rate(ginnel_peer_sent_bytes_total[5m]) > 100000
        for: 15m
        labels: {severity: info}
        annotations:
          summary: "Much traffic from {{ $labels.instance }} to {{ $labels.peer }} goes through {{ $labels.via }}"
          description: "`ginnel why {{ $labels.peer }}` says what prevents a direct path."
      - alert: GinnelOverloaded
        expr: rate(ginnel_dropped_packets_total{reason=~".*_full"}[5m]) > 100
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} drops packets: {{ $labels.reason }}"
          description: "`ginnel top` shows who sends them, and `ginnel doctor` checks the buffers."
      # A certificate lives 90 days, and renews itself after 30.
      - alert: GinnelCertificateExpires
        expr: ginnel_certificate_expiry_timestamp_seconds - time() < 14 * 86400
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The certificate of {{ $labels.instance }} ends in {{ $value | humanizeDuration }}"
          description: "It was not renewed. Run `ginnel doctor` on that node and on the hubs."
      - alert: GinnelUnhealthy
        expr: ginnel_health_problems{severity="error"} > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} reports {{ $labels.code }}"
          description: "`ginnel status` on that node says what helps."
