# Input for "promtool test rules". Each rule is the query of a panel, whose value mappings explain the numbers.
rule_files: [rules.yaml]
evaluation_interval: 1m
tests:
  - name: Garage health
    interval: 1m
    input_series:
      - series: garage_operator_condition{namespace="n", name="ok", kind="GarageCluster", type="Ready", status="True"}
        values: 1 1 1
      - series: garage_operator_condition{namespace="n", name="ok", kind="GarageCluster", type="QuorumAtRisk",
          status="False"}
        values: 1 1 1
      - series: garage_operator_condition{namespace="n", name="ok", kind="GarageCluster", type="FullyReplicated",
          status="True"}
        values: 1 1 1
      - series: garage_operator_condition{namespace="n", name="behind", kind="GarageCluster", type="Ready",
          status="True"}
        values: 1 1 1
      - series: garage_operator_condition{namespace="n", name="behind", kind="GarageCluster", type="FullyReplicated",
          status="False"}
        values: 1 1 1
      - series: garage_operator_condition{namespace="n", name="down", kind="GarageCluster", type="Ready",
          status="False"}
        values: 1 1 1
      - series: garage_operator_condition{namespace="n", name="silent", kind="GarageCluster", type="Ready",
          status="False"}
        values: 1 1 1
      - series: garage_operator_condition{namespace="n", name="silent", kind="GarageCluster", type="QuorumAtRisk",
          status="Unknown"}
        values: 1 1 1
      - series: garage_operator_condition{namespace="n", name="lost", kind="GarageCluster",
          type="StorageRecoveryReady", status="False", reason="DataVolumeLost"}
        values: 1 1 1
      - series: garage_operator_condition{namespace="n", name="ok", kind="GarageKey", type="Ready", status="False"}
        values: 1 1 1
    promql_expr_test:
      - expr: garage:health
        eval_time: 2m
        exp_samples:
          - {labels: 'garage:health{namespace="n", name="ok"}', value: 0}
          - {labels: 'garage:health{namespace="n", name="behind"}', value: 1}
          - {labels: 'garage:health{namespace="n", name="down"}', value: 1}
          - {labels: 'garage:health{namespace="n", name="silent"}', value: 2}
          - {labels: 'garage:health{namespace="n", name="lost"}', value: 2}

  - name: NATS health
    interval: 1m
    input_series:
      - series: nats_operator_condition{namespace="n", name="ok", kind="NatsCluster", type="Ready", status="True"}
        values: 1 1 1
      - series: nats_operator_condition{namespace="n", name="ok", kind="NatsCluster", type="Settled", status="True"}
        values: 1 1 1
      - series: nats_operator_condition{namespace="n", name="ok", kind="NatsCluster", type="ReplicasAgree",
          status="True"}
        values: 1 1 1
      - series: nats_operator_condition{namespace="n", name="behind", kind="NatsCluster", type="Ready", status="True"}
        values: 1 1 1
      - series: nats_operator_condition{namespace="n", name="behind", kind="NatsCluster", type="Settled",
          status="False"}
        values: 1 1 1
      - series: nats_operator_condition{namespace="n", name="suspected", kind="NatsCluster", type="ReplicasAgree",
          status="Unknown", reason="DamageSuspected"}
        values: 1 1 1
      - series: nats_operator_condition{namespace="n", name="down", kind="NatsCluster", type="Ready", status="False",
          reason="QuorumUnavailable"}
        values: 1 1 1
      - series: nats_operator_condition{namespace="n", name="damaged", kind="NatsCluster", type="Ready", status="True"}
        values: 1 1 1
      - series: nats_operator_condition{namespace="n", name="damaged", kind="NatsCluster", type="ReplicasAgree",
          status="False"}
        values: 1 1 1
      - series: nats_operator_condition{namespace="n", name="full", kind="NatsCluster", type="StoragePressure",
          status="True", reason="WriteFailed"}
        values: 1 1 1
      - series: nats_operator_lost_data{namespace="n", name="lost", member="lost-0"}
        values: 1+0x2
    promql_expr_test:
      - expr: nats:health
        eval_time: 2m
        exp_samples:
          - {labels: 'nats:health{namespace="n", name="ok"}', value: 0}
          - {labels: 'nats:health{namespace="n", name="behind"}', value: 1}
          - {labels: 'nats:health{namespace="n", name="suspected"}', value: 1}
          - {labels: 'nats:health{namespace="n", name="down"}', value: 2}
          - {labels: 'nats:health{namespace="n", name="damaged"}', value: 2}
          - {labels: 'nats:health{namespace="n", name="full"}', value: 2}
          - {labels: 'nats:health{namespace="n", name="lost"}', value: 2}

  - name: Garage verification
    interval: 1m
    input_series:
      - series: garage_operator_condition{namespace="n", name="new", kind="GarageCluster", type="Ready", status="True"}
        values: 1 1 1
      - series: garage_operator_condition{namespace="n", name="ok", kind="GarageCluster", type="Ready", status="True"}
        values: 1 1 1
      - series: garage_operator_verification_result{namespace="n", name="ok", member="0", result="Verified"}
        values: 1+0x2
      - series: garage_operator_verification_result{namespace="n", name="partly", member="0", result="Verified"}
        values: 1+0x2
      - series: garage_operator_verification_result{namespace="n", name="partly", member="1", result="Unverified"}
        values: 1+0x2
      - series: garage_operator_verification_result{namespace="n", name="damaged", member="0", result="Unverified"}
        values: 1+0x2
      - series: garage_operator_verification_result{namespace="n", name="damaged", member="1", result="Damaged"}
        values: 1+0x2
      - series: garage_operator_verification_result{namespace="n", name="damaged", member="2", result="Pending"}
        values: 1+0x2
      - series: garage_operator_verification_result{namespace="n", name="grown", member="0", result="Verified"}
        values: 1+0x2
      - series: garage_operator_verification_result{namespace="n", name="grown", member="1", result="Pending"}
        values: 1+0x2
      - series: garage_operator_condition{namespace="n", name="grown", kind="GarageCluster", type="Ready",
          status="True"}
        values: 1 1 1
      - series: garage_operator_verification_timestamp_seconds{namespace="n", name="ok", member="0"}
        values: 20+0x2
      - series: garage_operator_verification_timestamp_seconds{namespace="n", name="ok", member="1"}
        values: 90+0x2
    promql_expr_test:
      - expr: garage:verification_result
        eval_time: 2m
        exp_samples:
          - {labels: 'garage:verification_result{namespace="n", name="new"}', value: 0}
          - {labels: 'garage:verification_result{namespace="n", name="grown"}', value: 0}
          - {labels: 'garage:verification_result{namespace="n", name="ok"}', value: 1}
          - {labels: 'garage:verification_result{namespace="n", name="partly"}', value: 2}
          - {labels: 'garage:verification_result{namespace="n", name="damaged"}', value: 3}
      - expr: garage:verification_age
        eval_time: 2m
        exp_samples:
          - {labels: 'garage:verification_age{namespace="n", name="ok"}', value: 100}

  - name: NATS verification
    interval: 1m
    input_series:
      - series: nats_operator_condition{namespace="n", name="new", kind="NatsCluster", type="Ready", status="True"}
        values: 1 1 1
      - series: nats_operator_condition{namespace="n", name="ok", kind="NatsCluster", type="Ready", status="True"}
        values: 1 1 1
      - series: nats_operator_verification_result{namespace="n", name="ok", member="0", result="Verified"}
        values: 1+0x2
      - series: nats_operator_verification_result{namespace="n", name="partly", member="0", result="Verified"}
        values: 1+0x2
      - series: nats_operator_verification_result{namespace="n", name="partly", member="1", result="Unverified"}
        values: 1+0x2
      - series: nats_operator_verification_result{namespace="n", name="damaged", member="0", result="Unverified"}
        values: 1+0x2
      - series: nats_operator_verification_result{namespace="n", name="damaged", member="1", result="Damaged"}
        values: 1+0x2
      - series: nats_operator_verification_result{namespace="n", name="damaged", member="2", result="Pending"}
        values: 1+0x2
      - series: nats_operator_verification_result{namespace="n", name="grown", member="0", result="Verified"}
        values: 1+0x2
      - series: nats_operator_verification_result{namespace="n", name="grown", member="1", result="Pending"}
        values: 1+0x2
      - series: nats_operator_condition{namespace="n", name="grown", kind="NatsCluster", type="Ready",
          status="True"}
        values: 1 1 1
      - series: nats_operator_verification_timestamp_seconds{namespace="n", name="ok", member="0"}
        values: 20+0x2
      - series: nats_operator_verification_timestamp_seconds{namespace="n", name="ok", member="1"}
        values: 90+0x2
    promql_expr_test:
      - expr: nats:verification_result
        eval_time: 2m
        exp_samples:
          - {labels: 'nats:verification_result{namespace="n", name="new"}', value: 0}
          - {labels: 'nats:verification_result{namespace="n", name="grown"}', value: 0}
          - {labels: 'nats:verification_result{namespace="n", name="ok"}', value: 1}
          - {labels: 'nats:verification_result{namespace="n", name="partly"}', value: 2}
          - {labels: 'nats:verification_result{namespace="n", name="damaged"}', value: 3}
      - expr: nats:verification_age
        eval_time: 2m
        exp_samples:
          - {labels: 'nats:verification_age{namespace="n", name="ok"}', value: 100}

  - name: Backups
    interval: 1m
    input_series:
      - series: holdfast_backup_condition{namespace="n", name="ok", type="LastBackupSucceeded", status="True"}
        values: 1+0x2
      - series: holdfast_backup_condition{namespace="n", name="ok", type="Pruned", status="False"}
        values: 1+0x2
      - series: holdfast_backup_condition{namespace="n", name="failed", type="LastBackupSucceeded", status="False"}
        values: 1+0x2
      - series: holdfast_backup_last_verified_timestamp_seconds{namespace="n", name="ok"}
        values: 20+0x2
    promql_expr_test:
      - expr: garage:last_backup_result
        eval_time: 2m
        exp_samples:
          - {labels: 'garage:last_backup_result{namespace="n", name="ok"}', value: 0}
          - {labels: 'garage:last_backup_result{namespace="n", name="failed"}', value: 1}
      - expr: garage:last_backup_age
        eval_time: 2m
        exp_samples:
          - {labels: 'garage:last_backup_age{namespace="n", name="ok"}', value: 100}
      - expr: nats:last_backup_result
        eval_time: 2m
        exp_samples:
          - {labels: 'nats:last_backup_result{namespace="n", name="ok"}', value: 0}
          - {labels: 'nats:last_backup_result{namespace="n", name="failed"}', value: 1}
      - expr: nats:last_backup_age
        eval_time: 2m
        exp_samples:
          - {labels: 'nats:last_backup_age{namespace="n", name="ok"}', value: 100}

  - name: Storage and limits
    interval: 1m
    input_series:
      - series: garage_local_disk_avail{namespace="n", job="garage", service="g-headless", pod="g-0", volume="data"}
        values: 25+0x2
      - series: garage_local_disk_total{namespace="n", job="garage", service="g-headless", pod="g-0", volume="data"}
        values: 100+0x2
      - series: garage_operator_bucket_size_bytes{namespace="n", name="unlimited"}
        values: 5+0x2
      - series: garage_operator_bucket_size_bytes{namespace="n", name="b"}
        values: 50+0x2
      - series: garage_operator_bucket_quota_bytes{namespace="n", name="b"}
        values: 100+0x2
      - series: garage_operator_bucket_objects{namespace="n", name="b"}
        values: 3+0x2
      - series: garage_operator_bucket_quota_objects{namespace="n", name="b"}
        values: 4+0x2
      - series: gnatsd_varz_jetstream_stats_storage{namespace="n", pod="demo-0-0"}
        values: 25+0x2
      - series: gnatsd_varz_jetstream_config_max_storage{namespace="n", pod="demo-0-0"}
        values: 100+0x2
      - series: nats_operator_quota_usage_ratio{namespace="n", kind="NatsStream", name="s", limit="maxBytes"}
        values: 0.5+0x2
    promql_expr_test:
      - expr: garage:fullest_storage
        eval_time: 2m
        exp_samples:
          - {labels: 'garage:fullest_storage{namespace="n", pod="g-0", volume="data"}', value: 0.75}
      - expr: garage:closest_to_a_limit
        eval_time: 2m
        exp_samples:
          - {labels: 'garage:closest_to_a_limit{namespace="n", name="b", limit="bytes"}', value: 0.5}
          - {labels: 'garage:closest_to_a_limit{namespace="n", name="b", limit="objects"}', value: 0.75}
      - expr: nats:fullest_storage
        eval_time: 2m
        exp_samples:
          - {labels: 'nats:fullest_storage{namespace="n", pod="demo-0-0"}', value: 0.25}
      - expr: nats:closest_to_a_limit
        eval_time: 2m
        exp_samples:
          - {labels: 'nats:closest_to_a_limit{namespace="n", kind="NatsStream", name="s", limit="maxBytes"}', value: 0.5}
