# Input for "promtool test rules". Each check lists all firing alerts, so every other series must stay silent.
rule_files: [rules.yaml]
evaluation_interval: 1m
tests:
  - name: Garage conditions
    interval: 1m
    input_series:
      - series: garage_operator_condition{name="ok", kind="GarageCluster", type="Ready",
          status="True", reason="ClusterReady"}
        values: 1+0x15
      - series: garage_operator_condition{name="ok", kind="GarageCluster", type="QuorumAtRisk",
          status="False", reason="AllPartitionsQuorate"}
        values: 1+0x15
      - series: garage_operator_condition{name="ok", kind="GarageCluster", type="StoragePressure",
          status="False", reason="SufficientDiskSpace"}
        values: 1+0x15
      - series: garage_operator_condition{name="ok", kind="GarageCluster", type="StorageRecoveryReady",
          status="False", reason="Resyncing"}
        values: 1+0x15
      - series: garage_operator_condition{name="ok", kind="GarageCluster", type="GatewayConnected",
          status="True", reason="Connected"}
        values: 1+0x15
      - series: garage_operator_condition{name="ok", kind="GarageKey", type="Ready", status="True", reason="Synced"}
        values: 1+0x15
      - series: garage_operator_condition{name="a", kind="GarageCluster", type="QuorumAtRisk",
          status="True", reason="PartitionsBelowQuorum"}
        values: 1+0x15
      - series: garage_operator_condition{name="b", kind="GarageCluster", type="QuorumAtRisk",
          status="Unknown", reason="PartitionsBelowQuorum"}
        values: 1+0x15
      - series: garage_operator_condition{name="c", kind="GarageCluster", type="Ready",
          status="False", reason="NotAllReplicasReady"}
        values: 1+0x15
      - series: garage_operator_condition{name="d", kind="GarageCluster", type="StorageRecoveryReady",
          status="False", reason="DataVolumeLost"}
        values: 1+0x15
      - series: garage_operator_condition{name="e", kind="GarageCluster", type="StorageTopologyReady",
          status="False", reason="LayoutDiverged"}
        values: 1+0x15
      - series: garage_operator_condition{name="f", kind="GarageCluster", type="RemoteClustersHealthy",
          status="False", reason="RemotesUnreachable"}
        values: 1+0x15
      - series: garage_operator_condition{name="g", kind="GarageCluster", type="StoragePressure",
          status="True", reason="LowDiskSpace"}
        values: 1+0x15
      - series: garage_operator_condition{name="h", kind="GarageKey", type="Ready",
          status="False", reason="KeyExpired"}
        values: 1+0x15
    promql_expr_test:
      - expr: &firing count by (alertname, name) (ALERTS{alertstate="firing", alertname!="HoldfastControllerDown"})
        eval_time: 4m
        exp_samples: []
      - expr: *firing
        eval_time: 5m
        exp_samples:
          - {labels: '{alertname="GarageQuorumLost", name="a"}', value: 1}
          - {labels: '{alertname="GarageQuorumLost", name="b"}', value: 1}
          - {labels: '{alertname="GarageStorageLost", name="d"}', value: 1}
      - expr: *firing
        eval_time: 15m
        exp_samples:
          - {labels: '{alertname="GarageQuorumLost", name="a"}', value: 1}
          - {labels: '{alertname="GarageQuorumLost", name="b"}', value: 1}
          - {labels: '{alertname="GarageStorageLost", name="d"}', value: 1}
          - {labels: '{alertname="GarageLayoutConflict", name="e"}', value: 1}
          - {labels: '{alertname="GarageSiteDisconnected", name="f"}', value: 1}
          - {labels: '{alertname="GarageDiskAlmostFull", name="g"}', value: 1}

  - name: Storage that is full
    interval: 1m
    input_series:
      - series: garage_operator_condition{name="a", type="StoragePressure", status="True", reason="DiskFull"}
        values: 1+0x15
      - series: nats_operator_condition{name="b", type="StoragePressure", status="True", reason="Full"}
        values: 1+0x15
    promql_expr_test:
      - expr: *firing
        eval_time: 15m
        exp_samples:
          - {labels: '{alertname="GarageDiskFull", name="a"}', value: 1}
          - {labels: '{alertname="NatsStorageFull", name="b"}', value: 1}

  - name: A bucket that fills up
    interval: 1m
    input_series:
      - series: garage_operator_condition{name="ok", type="QuotaAvailable", status="True", reason="WithinQuota"}
        values: 1+0x5
      - series: garage_operator_condition{name="a", type="QuotaAvailable", status="False", reason="QuotaNearlyReached"}
        values: 1 1 1 stale
      - series: garage_operator_condition{name="a", type="QuotaAvailable", status="False", reason="QuotaReached"}
        values: _ _ _ 1 1 1
    promql_expr_test:
      - expr: *firing
        eval_time: 5m
        exp_samples:
          - {labels: '{alertname="GarageBucketAlmostFull", name="a"}', value: 1}

  - name: Streams and accounts that fill up
    interval: 1m
    input_series:
      - series: nats_operator_condition{name="ok", kind="NatsStream", type="QuotaAvailable",
          status="True", reason="WithinQuota"}
        values: 1+0x5
      - series: nats_operator_condition{name="a", kind="NatsKeyValue", type="QuotaAvailable",
          status="False", reason="QuotaReached"}
        values: 1+0x5
      - series: nats_operator_condition{name="b", kind="NatsAccount", type="QuotaAvailable",
          status="False", reason="QuotaNearlyReached"}
        values: 1+0x5
    promql_expr_test:
      - expr: *firing
        eval_time: 5m
        exp_samples:
          - {labels: '{alertname="NatsStreamAlmostFull", name="a"}', value: 1}
          - {labels: '{alertname="NatsAccountAlmostFull", name="b"}', value: 1}

  - name: NATS consumers
    interval: 1m
    input_series:
      - series: nats_operator_consumer_given_up_messages{name="a", kind="NatsConsumer"}
        values: 3 3 stale
      - series: nats_operator_consumer_stalled_messages{name="b", kind="NatsConsumer"}
        values: 9+0x5
    promql_expr_test:
      - expr: *firing
        eval_time: 1m
        exp_samples:
          - {labels: '{alertname="NatsConsumerGaveUpMessages", name="a"}', value: 1}
      - expr: *firing
        eval_time: 5m
        exp_samples:
          - {labels: '{alertname="NatsConsumerNotAdvancing", name="b"}', value: 1}

  - name: NATS sizes
    input_series:
      - series: nats_operator_condition{name="ok", type="MonitoringReady", status="True", reason="PodMonitorApplied"}
        values: 1+0x5
      - series: nats_operator_condition{name="a", type="MonitoringReady", status="False", reason="ExporterTooSmall"}
        values: 1+0x5
      - series: nats_operator_condition{name="b", type="StoragePressure", status="True", reason="ConsumerLimitNear"}
        values: 1+0x5
    promql_expr_test:
      - expr: *firing
        eval_time: 5m
        exp_samples:
          - {labels: '{alertname="NatsSizeLimitNear", name="a"}', value: 1}
          - {labels: '{alertname="NatsSizeLimitNear", name="b"}', value: 1}

  - name: NATS conditions
    interval: 1m
    input_series:
      - series: nats_operator_condition{name="ok", kind="NatsCluster", type="Progressing",
          status="False", reason="UpToDate"}
        values: 1+0x15
      - series: nats_operator_condition{name="ok", kind="NatsCluster", type="Settled",
          status="True", reason="AllGroupsCurrent"}
        values: 1+0x15
      - series: nats_operator_condition{name="ok", kind="NatsCluster", type="GatewaysConnected",
          status="True", reason="AllMembersReachable"}
        values: 1+0x15
      - series: nats_operator_condition{name="ok", kind="NatsAccount", type="Distributed",
          status="True", reason="AllServersCurrent"}
        values: 1+0x15
      - series: nats_operator_condition{name="ok", kind="NatsSystemAccount", type="Ready",
          status="False", reason="NotReferenced"}
        values: 1+0x15
      - series: nats_operator_condition{name="ok", kind="NatsClusterEvacuation", type="Progressing",
          status="False", reason="Evacuated"}
        values: 1+0x15
      - series: nats_operator_condition{name="ok", kind="NatsStream", type="Ready", status="True", reason="Synced"}
        values: 1+0x15
      - series: nats_operator_condition{name="rolling", kind="NatsCluster", type="Ready",
          status="True", reason="QuorumAvailable"}
        values: 1+0x15
      - series: nats_operator_condition{name="rolling", kind="NatsCluster", type="Progressing",
          status="True", reason="RollingRestart"}
        values: 1+0x15
      - series: nats_operator_condition{name="a", kind="NatsCluster", type="Ready",
          status="False", reason="QuorumUnavailable"}
        values: 1+0x15
      - series: nats_operator_condition{name="b", kind="NatsCluster", type="Settled",
          status="Unknown", reason="ObservationFailed"}
        values: 1+0x15
      - series: nats_operator_condition{name="c", kind="NatsCluster", type="Progressing",
          status="False", reason="ScaleDownBlocked"}
        values: 1+0x15
      - series: nats_operator_condition{name="d", kind="NatsCluster", type="Progressing",
          status="True", reason="GateBlocked"}
        values: 1+0x15
      - series: nats_operator_condition{name="e", kind="NatsCluster", type="StoragePressure",
          status="True", reason="WriteFailed"}
        values: 1+0x15
      - series: nats_operator_condition{name="e", kind="NatsCluster", type="ReplicasAgree",
          status="False", reason="MessagesMissing"}
        values: 1+0x15
      - series: nats_operator_condition{name="f", kind="NatsCluster", type="ReplicasAgree",
          status="Unknown", reason="DamageSuspected"}
        values: 1+0x15
      - series: nats_operator_condition{name="f", kind="NatsCluster", type="StoragePressure",
          status="True", reason="AlmostFull"}
        values: 1+0x15
      - series: nats_operator_lost_data{name="e", kind="NatsCluster", member="e-0", data="stream A/S"}
        values: 1+0x15
      - series: nats_operator_condition{name="g", kind="NatsCluster", type="LeafnodesConnected",
          status="False", reason="RemotesDisconnected"}
        values: 1+0x15
      - series: nats_operator_condition{name="h", kind="NatsStream", type="Ready",
          status="False", reason="DataLossSuspected"}
        values: 1+0x15
      - series: nats_operator_condition{name="i", kind="NatsConnection", type="Ready",
          status="False", reason="ConnectionFailed"}
        values: 1+0x15
      - series: nats_operator_condition{name="j", kind="NatsAccount", type="Distributed",
          status="False", reason="ServersBehind"}
        values: 1+0x15
      - series: nats_operator_condition{name="k", kind="NatsUser", type="Ready", status="False", reason="Revoking"}
        values: 1+0x15
      - series: nats_operator_condition{name="restored", kind="NatsAccount", type="HistoryLost",
          status="True", reason="RecordsMissing"}
        values: 1+0x15
    promql_expr_test:
      - expr: *firing
        eval_time: 0m
        exp_samples: []
      - expr: *firing
        eval_time: 5m
        exp_samples:
          - {labels: '{alertname="NatsQuorumLost", name="a"}', value: 1}
          - {labels: '{alertname="NatsStorageWriteFailed", name="e"}', value: 1}
          - {labels: '{alertname="NatsReplicaDamaged", name="e"}', value: 1}
          - {labels: '{alertname="NatsDiskLost", name="e"}', value: 1}
          - {labels: '{alertname="NatsDataLossSuspected", name="h"}', value: 1}
      - expr: *firing
        eval_time: 15m
        exp_samples:
          - {labels: '{alertname="NatsQuorumLost", name="a"}', value: 1}
          - {labels: '{alertname="NatsStorageWriteFailed", name="e"}', value: 1}
          - {labels: '{alertname="NatsReplicaDamaged", name="e"}', value: 1}
          - {labels: '{alertname="NatsDiskLost", name="e"}', value: 1}
          - {labels: '{alertname="NatsReplicaSuspected", name="f"}', value: 1}
          - {labels: '{alertname="NatsStorageAlmostFull", name="f"}', value: 1}
          - {labels: '{alertname="NatsLinkDown", name="g"}', value: 1}
          - {labels: '{alertname="NatsDataLossSuspected", name="h"}', value: 1}
          - {labels: '{alertname="NatsAccountNotDistributed", name="j"}', value: 1}
          - {labels: '{alertname="NatsAuthHistoryLost", name="restored"}', value: 1}

  - name: mirrors and sources
    interval: 1m
    input_series:
      - series: nats_operator_condition{name="a", kind="NatsStream", type="Ready",
          status="False", reason="OriginUnreachable"}
        values: 1+0x30
      - series: nats_operator_origin_lag_messages{name="b", kind="NatsStream", origin="ORDERS"}
        values: 20000+0x30
      - series: nats_operator_origin_lag_messages{name="ok", kind="NatsStream", origin="ORDERS"}
        values: 100+0x30
    promql_expr_test:
      - expr: *firing
        eval_time: 4m
        exp_samples: []
      - expr: *firing
        eval_time: 30m
        exp_samples:
          - {labels: '{alertname="NatsOriginUnreachable", name="a"}', value: 1}
          - {labels: '{alertname="NatsOriginLagging", name="b"}', value: 1}

  - name: Long work is only reported as slow
    interval: 1m
    input_series:
      - series: garage_operator_wait{service="holdfast-garage-garage-operator", name="a", needs_user="false"}
        values: 1+0x360
      - series: rook_osd_replacement_wait{service="holdfast-rook-osd-controller", name="b", needs_user="true"}
        values: 1+0x360
      - series: holdfast_backup_wait{service="holdfast-backup-controller", name="c", needs_user="true"}
        values: _x359 1 1
    promql_expr_test:
      - expr: *firing
        eval_time: 359m
        exp_samples:
          - {labels: '{alertname="HoldfastActionNeeded", name="b"}', value: 1}
      - expr: *firing
        eval_time: 360m
        exp_samples:
          - {labels: '{alertname="HoldfastOperationSlow", name="a"}', value: 1}
          - {labels: '{alertname="HoldfastActionNeeded", name="b"}', value: 1}
          - {labels: '{alertname="HoldfastActionNeeded", name="c"}', value: 1}

  - name: A new leader or gate does not reset an alert, and recovery resolves it
    interval: 1m
    input_series:
      - series: nats_operator_wait{pod="old", service="holdfast-nats-cluster-controller", namespace="apps", name="a",
          kind="NatsCluster", gate="Ready", needs_user="true"}
        values: 1+0x9 stale
      - series: nats_operator_wait{pod="new", service="holdfast-nats-cluster-controller", namespace="apps", name="a",
          kind="NatsCluster", gate="Settled", needs_user="true"}
        values: _x10 1+0x5 stale
    alert_rule_test:
      - alertname: HoldfastActionNeeded
        eval_time: 10m
        exp_alerts:
          - exp_labels: {severity: warning, kind: NatsCluster, namespace: apps, name: a}
            exp_annotations:
              summary: NatsCluster apps/a needs you. Run kubectl holdfast status for the cause and the remedies.
              runbook_url: https://github.com/holdfast-dev/holdfast/blob/main/docs/runbooks.md#holdfastactionneeded
      - {alertname: HoldfastActionNeeded, eval_time: 16m, exp_alerts: []}

  - name: Account expiry scales with jwtTTL
    interval: 1m
    input_series:
      - {series: 'nats_operator_account_jwt_expiry_seconds{name="48h-renewed"}', values: 172800 86400 172800-60x40}
      - {series: 'nats_operator_account_jwt_expiry_seconds{name="48h"}', values: 172800 75600-60x40}
      - {series: 'nats_operator_account_jwt_expiry_seconds{name="1h-renewed"}', values: 3600-60x30 3600-60x30}
      - {series: 'nats_operator_account_jwt_expiry_seconds{name="1h"}', values: 3600-60x40}
    promql_expr_test:
      - expr: *firing
        eval_time: 35m
        exp_samples:
          - {labels: '{alertname="NatsAccountExpiring", name="48h"}', value: 1}
          - {labels: '{alertname="NatsAccountExpiring", name="1h"}', value: 1}

  - name: User expiry scales with jwtTTL
    interval: 1m
    input_series:
      - {series: 'nats_operator_user_jwt_expiry_seconds{name="renewed"}', values: 3600-60x30 3600-60x30}
      - {series: 'nats_operator_user_jwt_lifetime_seconds{name="renewed"}', values: 3600+0x60}
      - {series: 'nats_operator_user_jwt_expiry_seconds{name="stuck"}', values: 3600-60x60}
      - {series: 'nats_operator_user_jwt_lifetime_seconds{name="stuck"}', values: 3600+0x60}
    promql_expr_test:
      - expr: *firing
        eval_time: 45m
        exp_samples:
          - {labels: '{alertname="NatsUserExpiring", name="stuck"}', value: 1}

  - name: Garage server metrics
    interval: 1m
    input_series:
      - {series: 'block_resync_errored_blocks{job="garage", pod="ok"}', values: 3+0x60 0+0x60}
      - {series: 'api_s3_request_counter{job="garage", pod="ok"}', values: 0+100x120}
      - {series: 'api_s3_error_counter{job="garage", pod="ok", status_code="404"}', values: 0+50x120}
      - {series: 'api_s3_error_counter{job="garage", pod="ok", status_code="503"}', values: 0+4x120}
      - {series: 'block_resync_errored_blocks{job="garage", pod="a"}', values: 3+0x120}
      - {series: 'api_s3_request_counter{job="garage", pod="b"}', values: 0+100x120}
      - {series: 'api_s3_error_counter{job="garage", pod="b", status_code="503"}', values: 0+6x120}
    promql_expr_test:
      - expr: count by (alertname, pod) (ALERTS{alertstate="firing", pod!=""})
        eval_time: 2h
        exp_samples:
          - {labels: '{alertname="GarageBlockResyncErrors", pod="a"}', value: 1}
          - {labels: '{alertname="GarageS3Errors", pod="b"}', value: 1}

  - name: Garage metadata
    interval: 1m
    input_series:
      - series: garage_operator_condition{name="a", type="StorageRecoveryReady", status="False", reason="MetadataDamaged"}
        values: 1+0x5
      - series: garage_operator_condition{name="b", type="StorageRecoveryReady", status="False", reason="RepairingMetadata"}
        values: 1+0x5
    promql_expr_test:
      - expr: count by (alertname, name) (ALERTS{alertstate="firing", name!=""})
        eval_time: 5m
        exp_samples:
          - {labels: '{alertname="GarageMetadataDamaged", name="a"}', value: 1}

  - name: Garage replicas
    interval: 1m
    input_series:
      - series: garage_operator_condition{name="ok", type="FullyReplicated", status="True"}
        values: 1+0x360
      - series: garage_operator_condition{name="restarted", type="FullyReplicated", status="False"}
        values: _x300 1+0x60
      - series: garage_operator_condition{name="a", type="FullyReplicated", status="False"}
        values: 1+0x360
    promql_expr_test:
      - expr: count by (alertname, name) (ALERTS{alertstate="firing", name!=""})
        eval_time: 6h
        exp_samples:
          - {labels: '{alertname="GarageNotFullyReplicated", name="a"}', value: 1}

  - name: A verification is overdue only if none starts for six hours after the deadline
    interval: 1m
    input_series:
      - {series: 'garage_operator_verification_overdue_timestamp_seconds{name="a"}', values: 30+0x400}
      - {series: 'nats_operator_verification_overdue_timestamp_seconds{name="b"}', values: 30+0x400}
      - {series: 'garage_operator_verification_overdue_timestamp_seconds{name="new"}', values: 3888000+0x400}
      - {series: 'nats_operator_verification_overdue_timestamp_seconds{name="running"}', values: 30+0x300 stale}
      - {series: 'nats_operator_verification_overdue_timestamp_seconds{name="resumed"}', values: _x300 30+0x100}
      - {series: 'nats_operator_verification_timestamp_seconds{name="on-request"}', values: -9000000+0x400}
    promql_expr_test:
      - expr: *firing
        eval_time: 360m
        exp_samples: []
      - expr: *firing
        eval_time: 400m
        exp_samples:
          - {labels: '{alertname="GarageVerificationOverdue", name="a"}', value: 1}
          - {labels: '{alertname="NatsVerificationOverdue", name="b"}', value: 1}

  - name: Backups
    interval: 1m
    input_series:
      - {series: 'holdfast_backup_overdue_timestamp_seconds{name="ok"}', values: 7200+0x70}
      - {series: 'holdfast_backup_overdue_timestamp_seconds{name="late"}', values: 1800+0x70}
      - series: holdfast_backup_condition{name="ok", kind="HoldfastBackupSchedule", type="LastBackupSucceeded",
          status="True", reason="Verified"}
        values: 1+0x70
      - series: holdfast_backup_condition{name="running", kind="HoldfastBackup", type="Ready",
          status="False", reason="Running"}
        values: 1+0x70
      - series: holdfast_backup_condition{name="failed", kind="HoldfastBackupSchedule", type="LastBackupSucceeded",
          status="False", reason="JobFailed"}
        values: 1+0x70
      - series: holdfast_backup_condition{name="blocked", kind="HoldfastBackup", type="Ready",
          status="False", reason="SourceNotReady"}
        values: 1+0x70
      - series: holdfast_backup_condition{name="full", kind="HoldfastBackupSchedule", type="Pruned",
          status="False", reason="JobFailed"}
        values: 1+0x70
    promql_expr_test:
      - expr: count by (alertname, name) (ALERTS{alertstate="firing", name!=""})
        eval_time: 70m
        exp_samples:
          - {labels: '{alertname="HoldfastBackupOverdue", name="late"}', value: 1}
          - {labels: '{alertname="HoldfastBackupFailed", name="failed"}', value: 1}
          - {labels: '{alertname="HoldfastBackupNotPruned", name="full"}', value: 1}

  - name: Controllers with a leader, with only a standby, and without Pods
    interval: 1m
    input_series:
      - series: leader_election_master_status{namespace="holdfast", service="holdfast-garage-garage-operator"}
        values: 1+0x35
      - series: leader_election_master_status{namespace="holdfast", service="holdfast-nats-cluster-controller"}
        values: 1+0x35
      - series: leader_election_master_status{namespace="holdfast", service="holdfast-nats-jetstream-controller"}
        values: 1+0x35
      - series: leader_election_master_status{namespace="holdfast", service="holdfast-nats-auth-controller"}
        values: 0+0x35
      - series: controller_runtime_reconcile_errors_total{namespace="holdfast",
          service="holdfast-garage-garage-operator"}
        values: 0+1x35
      - series: controller_runtime_reconcile_errors_total{namespace="holdfast",
          service="holdfast-nats-cluster-controller"}
        values: 0+1x10 10+0x25
      - series: holdfast_unrevoked_credentials{namespace="holdfast", service="holdfast-garage-garage-operator"}
        values: 0+0x10 1+0x25
      - series: holdfast_unrevoked_credentials{namespace="holdfast", service="holdfast-nats-auth-controller"}
        values: 1+0x10 0+0x25
    promql_expr_test:
      - expr: count by (alertname, service) (ALERTS{alertstate="firing"})
        eval_time: 35m
        exp_samples:
          - {labels: '{alertname="HoldfastControllerDown", service="holdfast-backup-controller"}', value: 1}
          - {labels: '{alertname="HoldfastControllerDown", service="holdfast-nats-auth-controller"}', value: 1}
          - {labels: '{alertname="HoldfastControllerDown", service="holdfast-rook-osd-controller"}', value: 1}
          - {labels: '{alertname="HoldfastCredentialNotRevoked", service="holdfast-garage-garage-operator"}', value: 1}
          - {labels: '{alertname="HoldfastReconcileErrors", service="holdfast-garage-garage-operator"}', value: 1}
