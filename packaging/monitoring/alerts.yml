# Prometheus alerting rules. Each alert reflects one node's view, so several nodes may report the same
# failure; group them by `alertname` in Alertmanager. See docs/reference/metrics.md.
groups:
  - name: ginnel
    rules:
      - alert: GinnelNodeDown
        expr: up{job="ginnel"} == 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot be scraped"
          description: "Run `ginnel status` on that host. If the node is running, check http.listen and http.public_metrics."
      - alert: GinnelHubDown
        expr: ginnel_hub_up == 0
        for: 30s
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot reach hub {{ $labels.hub }}"
          description: "Run `ginnel why {{ $labels.hub }}` on that node to list the connection attempts."
      - alert: GinnelNoHub
        expr: max without (hub) (ginnel_hub_up) == 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} cannot reach any hub"
          description: "Only its existing direct paths work. Run `ginnel doctor` on that node."
      - alert: GinnelPathLossy
        expr: ginnel_peer_loss_ratio > 0.05
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has {{ $value | humanizePercentage }} packet loss to {{ $labels.peer }}"
          description: "Run `ginnel why {{ $labels.peer }}` for details, and measure the throughput with iperf3."
      # Idle pairs use a relay by design, so alert only on sustained traffic.
      - alert: GinnelTrafficRelayed
        expr: >-
          ginnel_peer_path_info{path=~"relay-.*"}
          and ignoring (path, via) rate(ginnel_peer_sent_bytes_total[5m]) > 100000
        for: 15m
        labels: {severity: info}
        annotations:
          summary: "Sustained traffic from {{ $labels.instance }} to {{ $labels.peer }} is relayed by {{ $labels.via }}"
          description: "Run `ginnel why {{ $labels.peer }}` to see what prevents a direct path."
      - alert: GinnelOverloaded
        expr: rate(ginnel_dropped_packets_total{reason=~".*_full"}[5m]) > 100
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is dropping packets: {{ $labels.reason }}"
          description: "Run `ginnel top` to find the traffic source and `ginnel doctor` to check buffer sizes."
      # Certificates are valid for 90 days and are renewed automatically after 30.
      - alert: GinnelCertificateExpires
        expr: ginnel_certificate_expiry_timestamp_seconds - time() < 14 * 86400
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The certificate of {{ $labels.instance }} expires in {{ $value | humanizeDuration }}"
          description: "Automatic renewal has not succeeded. Run `ginnel doctor` on that node and on the hubs."
      - alert: GinnelUnhealthy
        expr: ginnel_health_problems{severity="error"} > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} reports {{ $labels.code }}"
          description: "Run `ginnel status` on that node for a suggested fix."
      - alert: GinnelDegraded
        expr: ginnel_health_problems{severity="warning"} > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} reports {{ $labels.code }}"
          description: "Run `ginnel status` on that node for a suggested fix."
      # Hubs export every node's problems, so these cover the nodes that are not scraped.
      - alert: GinnelNodeUnhealthy
        expr: ginnel_node_problems{severity="error"} > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.node }} reports {{ $labels.code }}"
          description: "Run `ginnel nodes` on a hub for details, and `ginnel status` on that node for a suggested fix."
      - alert: GinnelNodeDegraded
        expr: ginnel_node_problems{severity="warning"} > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.node }} reports {{ $labels.code }}"
          description: "Run `ginnel nodes` on a hub for details, and `ginnel status` on that node for a suggested fix."
