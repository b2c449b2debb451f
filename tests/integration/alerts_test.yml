# For `promtool test rules`: in the first test, each alert fires for the job "faulty", and none for the job "healthy".
rule_files: [../../packaging/monitoring/alerts.yml]
tests:
  - interval: 1m
    input_series:
      - {series: 'up{job="ginnel"}', values: 0+0x30}
      - {series: 'up{job="healthy"}', values: 0+0x30}
      - {series: 'ginnel_hub_up{job="faulty",hub="a"}', values: 0+0x30}
      - {series: 'ginnel_hub_up{job="healthy",hub="a"}', values: 1+0x29 0}
      - {series: 'ginnel_master_present{job="healthy"}', values: 0+0x30}  # nothing uses it
      - {series: 'ginnel_peer_loss_ratio{job="faulty",peer="p"}', values: 0.1+0x30}
      - {series: 'ginnel_peer_loss_ratio{job="healthy",peer="p"}', values: 0.02+0x30}
      - {series: 'ginnel_peer_path_info{job="faulty",peer="p",path="relay-tcp",via="a"}', values: 1+0x30}
      - {series: 'ginnel_peer_sent_bytes_total{job="faulty",peer="p"}', values: 0+60000000x30}
      - {series: 'ginnel_peer_path_info{job="healthy",peer="p",path="relay-udp",via="a"}', values: 1+0x30}
      - {series: 'ginnel_peer_sent_bytes_total{job="healthy",peer="p"}', values: 0+6000x30}
      - {series: 'ginnel_peer_path_info{job="healthy",peer="q",path="direct"}', values: 1+0x30}
      - {series: 'ginnel_peer_sent_bytes_total{job="healthy",peer="q"}', values: 0+60000000x30}
      - {series: 'ginnel_dropped_packets_total{job="faulty",reason="socket_full"}', values: 0+60000x30}
      - {series: 'ginnel_dropped_packets_total{job="healthy",reason="no_route"}', values: 0+60000x30}
      - {series: 'ginnel_certificate_expiry_timestamp_seconds{job="faulty"}', values: 864000+0x30}
      - {series: 'ginnel_certificate_expiry_timestamp_seconds{job="healthy"}', values: 5184000+0x30}
      - {series: 'ginnel_health_problems{job="faulty",subject="a",code="E_NO_ROUTER",severity="error"}', values: 1+0x30}
      - {series: 'ginnel_health_problems{job="faulty",subject="b",code="E_UPLINK",severity="warning"}', values: 1+0x30}
      - {series: 'ginnel_health_problems{job="healthy",subject="b",code="E_UPLINK",severity="warning"}', values: _x25 1+0x5}
      - {series: 'ginnel_node_problems{job="faulty",node="n",subject="c",code="E_NO_QUORUM",severity="error"}', values: 1+0x30}
      - {series: 'ginnel_node_problems{job="faulty",node="n",subject="d",code="E_FORWARDING",severity="warning"}', values: 1+0x30}
      - {series: 'ginnel_node_problems{job="healthy",node="n",subject="c",code="E_NO_ROUTER",severity="error"}', values: _x30 1}
    promql_expr_test:
      - expr: count by (job) (count by (job, alertname) (ALERTS{alertstate="firing"}))
        eval_time: 30m
        exp_samples: [{labels: '{job="faulty"}', value: 10}, {labels: '{job="ginnel"}', value: 1}]
      - expr: count by (subject, severity) (ALERTS{alertstate="firing", subject=~"."})
        eval_time: 30m
        exp_samples:
          - {labels: '{subject="a",severity="critical"}', value: 1}
          - {labels: '{subject="b",severity="warning"}', value: 1}
          - {labels: '{subject="c",severity="critical"}', value: 1}
          - {labels: '{subject="d",severity="warning"}', value: 1}
  - name: each cause raises one alert, however many nodes and hubs report it
    interval: 1m
    input_series:
      - {series: 'ginnel_health_problems{job="j",instance="a",subject="router gw (10.1.0.0/24)",code="E_NO_ROUTER",severity="error"}', values: 1+0x30}
      - {series: 'ginnel_health_problems{job="j",instance="a",subject="the routes of peers",code="E_NO_ROUTER",severity="warning"}', values: 1+0x30}
      - {series: 'ginnel_node_problems{job="j",instance="a",node="n",subject="router gw (10.1.0.0/24)",code="E_NO_ROUTER",severity="error"}', values: 1+0x30}
      - {series: 'ginnel_node_problems{job="j",instance="a",node="m",subject="router gw (10.1.0.0/24)",code="E_NAMES",severity="warning"}', values: 1+0x30}
      - {series: 'ginnel_node_problems{job="j",instance="a",node="n",subject="node n",code="E_DISK",severity="error"}', values: 1+0x30}
      - {series: 'ginnel_hub_up{job="j",instance="a",hub="a"}', values: 1+0x30}
      - {series: 'ginnel_hub_up{job="j",instance="a",hub="c"}', values: 0+0x30}
      - {series: 'ginnel_health_problems{job="j",instance="a",subject="hub c",code="E_HUB_UNREACHABLE",severity="warning"}', values: 1+0x30}
      - {series: 'ginnel_node_problems{job="j",instance="a",node="n",subject="hub c",code="E_HUB_UNREACHABLE",severity="warning"}', values: 1+0x30}
      - {series: 'ginnel_node_problems{job="j",instance="b",node="n",subject="router gw (10.1.0.0/24)",code="E_NO_ROUTER",severity="error"}', values: 1+0x30}
      - {series: 'ginnel_node_problems{job="j",instance="b",node="m",subject="router gw (10.1.0.0/24)",code="E_NAMES",severity="warning"}', values: 1+0x30}
      - {series: 'ginnel_node_problems{job="j",instance="b",node="n",subject="node n",code="E_DISK",severity="error"}', values: 1+0x30}
      - {series: 'ginnel_hub_up{job="j",instance="b",hub="a"}', values: 1+0x30}
      - {series: 'ginnel_hub_up{job="j",instance="b",hub="c"}', values: 0+0x30}
      - {series: 'ginnel_health_problems{job="j",instance="b",subject="hub c",code="E_HUB_UNREACHABLE",severity="warning"}', values: 1+0x30}
      - {series: 'ginnel_node_problems{job="j",instance="b",node="n",subject="hub c",code="E_HUB_UNREACHABLE",severity="warning"}', values: 1+0x30}
    promql_expr_test:
      - expr: count by (alertname, subject) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples:
          - {labels: '{alertname="GinnelUnhealthy",subject="router gw (10.1.0.0/24)"}', value: 1}
          - {labels: '{alertname="GinnelNodeUnhealthy",subject="node n"}', value: 1}
          - {labels: '{alertname="GinnelHubDown",subject="hub c"}', value: 1}
    alert_rule_test:
      - alertname: GinnelUnhealthy
        eval_time: 30m
        exp_alerts:
          - exp_labels: {job: j, severity: critical, subject: router gw (10.1.0.0/24)}
            exp_annotations:
              summary: Problem with router gw (10.1.0.0/24)
              description: "Run `ginnel status` on one of these nodes for a suggested fix: a (E_NO_ROUTER) "
      - alertname: GinnelNodeUnhealthy
        eval_time: 30m
        exp_alerts:
          - exp_labels: {job: j, severity: critical, subject: node n}
            exp_annotations:
              summary: Reported problem with node n
              description: "Run `ginnel nodes` on a hub for details, and `ginnel status` on one of these nodes for a suggested fix: n (E_DISK) "
  - name: brief errors and brief losses of a hub do not silence a warning
    interval: 1m
    input_series:
      - {series: 'ginnel_health_problems{job="j",subject="hub a",code="E_DISK",severity="warning"}', values: 1+0x30}
      - {series: 'ginnel_node_problems{job="j",node="mallory",subject="hub a",code="E_DISK",severity="error"}', values: _x8 1 stale _x6 1 stale _x6 1 stale}
      - {series: 'ginnel_hub_up{job="j",instance="flaky",hub="a"}', values: 1+0x7 0 1+0x6 0 1+0x6 0 1+0x6}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples: [{labels: '{alertname="GinnelDegraded"}', value: 1}]
