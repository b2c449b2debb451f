# For `promtool test rules`: each alert fires for the node "faulty", and none for the node "healthy".
rule_files: [../../packaging/monitoring/alerts.yml]
tests:
  - interval: 1m
    input_series:
      - {series: 'up{job="ginnel",instance="faulty"}', values: 0+0x30}
      - {series: 'up{job="other",instance="healthy"}', values: 0+0x30}
      - {series: 'ginnel_hub_up{instance="faulty",hub="a"}', values: 0+0x30}
      - {series: 'ginnel_hub_up{instance="healthy",hub="a"}', values: 1+0x29 0}
      - {series: 'ginnel_master_present{instance="healthy"}', values: 0+0x30}  # nothing uses it
      - {series: 'ginnel_peer_loss_ratio{instance="faulty",peer="p"}', values: 0.1+0x30}
      - {series: 'ginnel_peer_loss_ratio{instance="healthy",peer="p"}', values: 0.02+0x30}
      - {series: 'ginnel_peer_path_info{instance="faulty",peer="p",path="relay-tcp",via="a"}', values: 1+0x30}
      - {series: 'ginnel_peer_sent_bytes_total{instance="faulty",peer="p"}', values: 0+60000000x30}
      - {series: 'ginnel_peer_path_info{instance="healthy",peer="p",path="relay-udp",via="a"}', values: 1+0x30}
      - {series: 'ginnel_peer_sent_bytes_total{instance="healthy",peer="p"}', values: 0+6000x30}
      - {series: 'ginnel_peer_path_info{instance="healthy",peer="q",path="direct"}', values: 1+0x30}
      - {series: 'ginnel_peer_sent_bytes_total{instance="healthy",peer="q"}', values: 0+60000000x30}
      - {series: 'ginnel_dropped_packets_total{instance="faulty",reason="socket_full"}', values: 0+60000x30}
      - {series: 'ginnel_dropped_packets_total{instance="healthy",reason="no_route"}', values: 0+60000x30}
      - {series: 'ginnel_certificate_expiry_timestamp_seconds{instance="faulty"}', values: 864000+0x30}
      - {series: 'ginnel_certificate_expiry_timestamp_seconds{instance="healthy"}', values: 5184000+0x30}
      - {series: 'ginnel_health_problems{instance="faulty",code="E_NO_ROUTER",severity="error"}', values: 1+0x30}
      - {series: 'ginnel_health_problems{instance="faulty",code="E_UPLINK",severity="warning"}', values: 1+0x30}
      - {series: 'ginnel_health_problems{instance="healthy",code="E_UPLINK",severity="warning"}', values: _x25 1+0x5}
      - {series: 'ginnel_node_problems{instance="faulty",node="n",code="E_NO_QUORUM",severity="error"}', values: 1+0x30}
      - {series: 'ginnel_node_problems{instance="faulty",node="n",code="E_FORWARDING",severity="warning"}', values: 1+0x30}
      - {series: 'ginnel_node_problems{instance="healthy",node="n",code="E_NO_ROUTER",severity="error"}', values: _x30 1}
    promql_expr_test:
      - expr: count by (instance) (count by (instance, alertname) (ALERTS{alertstate="firing"}))
        eval_time: 30m
        exp_samples: [{labels: '{instance="faulty"}', value: 11}]
      - expr: count by (code, severity) (ALERTS{alertstate="firing", code!=""})
        eval_time: 30m
        exp_samples:
          - {labels: '{code="E_NO_ROUTER",severity="critical"}', value: 1}
          - {labels: '{code="E_NO_QUORUM",severity="critical"}', value: 1}
          - {labels: '{code="E_UPLINK",severity="warning"}', value: 1}
          - {labels: '{code="E_FORWARDING",severity="warning"}', value: 1}
