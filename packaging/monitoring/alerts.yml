# Prometheus alerting rules. Health problems are grouped by their subject, so that one cause raises one
# alert, however many nodes notice it. Give each network its own job. See docs/reference/metrics.md.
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
        expr: >-
          label_replace(count by (job, hub) (ginnel_hub_up == 0), "subject", "hub $1", "hub", "(.*)")
          unless on (job, subject) ginnel_health_problems{severity="error"}
        for: 30s
        labels: {severity: warning}
        annotations:
          summary: "Hub {{ $labels.hub }} is unreachable from {{ $value }} node(s)"
          description: >-
            Run `ginnel why {{ $labels.hub }}` on one of these nodes to list the connection attempts:
            {{ range printf "topk(5, ginnel_hub_up{job=%q,hub=%q} == 0)" $labels.job $labels.hub | query }}{{ .Labels.instance }} {{ end }}
      - alert: GinnelNoHub
        expr: count by (job) (max without (hub) (ginnel_hub_up) == 0)
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} node(s) cannot reach any hub"
          description: >-
            Only their existing direct paths work. Run `ginnel doctor` on one of them:
            {{ range printf "topk(5, max without (hub) (ginnel_hub_up{job=%q}) == 0)" $labels.job | query }}{{ .Labels.instance }} {{ end }}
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
      # Each of the following alerts yields to the more severe or more direct ones about its subject.
      - alert: GinnelUnhealthy
        expr: count by (job, subject) (ginnel_health_problems{severity="error"})
        for: 1m
        labels: {severity: critical}
        annotations: &scraped
          summary: 'Problem with {{ $labels.subject }}'
          description: >-
            Run `ginnel status` on one of these nodes for a suggested fix:
            {{ range printf "topk(5, ginnel_health_problems{job=%q,subject=%q})" $labels.job $labels.subject | query }}{{ .Labels.instance }} ({{ .Labels.code }}) {{ end }}
      # Hubs export every node's problems, so this covers the nodes that are not scraped. Any member can
      # report any subject, so the alert is separate, and never replaces the previous one.
      - alert: GinnelNodeUnhealthy
        expr: >-
          count by (job, subject) (ginnel_node_problems{severity="error"})
          unless on (job, subject) ginnel_health_problems{severity="error"}
        for: 1m
        labels: {severity: critical}
        annotations: &reported
          summary: 'Reported problem with {{ $labels.subject }}'
          description: >-
            Run `ginnel nodes` on a hub for details, and `ginnel status` on one of these nodes for a suggested fix:
            {{ range printf "topk(5, count by (node, code) (ginnel_node_problems{job=%q,subject=%q}))" $labels.job $labels.subject | query }}{{ .Labels.node }} ({{ .Labels.code }}) {{ end }}
      # Warnings yield only to alerts that fire. Otherwise a brief problem every few minutes, which a
      # member can invent, would silence them without raising any alert. The two codes that are left
      # out repeat GinnelNodeUnhealthy and GinnelHubDown.
      - alert: GinnelDegraded
        expr: >-
          count by (job, subject) (ginnel_health_problems{severity="warning",code!~"E_NO_ROUTER|E_HUB_UNREACHABLE"})
          unless on (job, subject) ALERTS{alertname=~"Ginnel(Node)?Unhealthy",alertstate="firing"}
        for: 10m
        labels: {severity: warning}
        annotations: *scraped
      - alert: GinnelNodeDegraded
        expr: >-
          count by (job, subject) (ginnel_node_problems{severity="warning"} unless on (job, subject, code) ginnel_health_problems)
          unless on (job, subject) ALERTS{alertname=~"Ginnel(Node)?Unhealthy|GinnelDegraded",alertstate="firing"}
        for: 10m
        labels: {severity: warning}
        annotations: *reported
