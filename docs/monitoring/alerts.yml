# Prometheus alerting rules for pabal; docs/reference/alerts.md explains them.
# They expect a scrape job named "pabal" with one target for each broker and controller.
groups:
  - name: pabal
    rules:
      - alert: PabalBrokerDown
        expr: up{job="pabal"} == 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "Broker {{ $labels.instance }} is down"
          description: "Its partitions have one in-sync replica less until it is started again."

      - alert: PabalBrokerSick
        # A broker that is cut off cannot report to the controller, and is only fenced.
        expr: |
          max by (job) (pabal_sick_brokers{job="pabal"}) > 0
          or (max by (job) (pabal_fenced_brokers{job="pabal"}) > 0 and min by (job) (up{job="pabal"}) == 1)
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "A broker runs, but cannot commit records"
          description: "pabal cluster check names the broker, and its stalled disk, shard or connection."

      - alert: PabalNoActiveController
        expr: sum by (job) (pabal_active_controller{job="pabal"}) == 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "The cluster has no active controller"
          description: "Start the controllers that are down: a majority of them has to run."

      - alert: PabalSeveralActiveControllers
        expr: sum by (job) (pabal_active_controller{job="pabal"}) > 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "A node has founded a second cluster"
          description: "Stop the node that was started on an empty disk, before you restart any other."

      - alert: PabalNotEnoughReplicas
        expr: |
          sum by (job, instance) (
            rate(pabal_request_errors_total{job="pabal", error=~"NOT_ENOUGH_REPLICAS.*"}[5m])
          ) > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "Broker {{ $labels.instance }} rejects writes with acks=all"
          description: "Partitions have fewer in-sync replicas than min.insync.replicas."

      - alert: PabalInSyncReplicasUnstable
        expr: |
          sum by (job) (increase(pabal_requests_total{job="pabal", api="AlterPartition"}[15m])) > 20
        labels:
          severity: warning
        annotations:
          summary: "In-sync replicas keep changing"
          description: "Followers fall behind and catch up again: look for a slow disk or network."

      - alert: PabalStorageErrors
        expr: |
          increase(pabal_log_storage_errors_total{job="pabal"}[5m]) > 0
            or pabal_offline_log_directories{job="pabal"} > 0
            or pabal_unwritable_replicas{job="pabal"} > 0
        labels:
          severity: critical
        annotations:
          summary: "Broker {{ $labels.instance }} cannot write to a log directory"
          description: "The disk is full or failing; the broker's log names the directory."

      - alert: PabalDamagedReplicas
        expr: pabal_damaged_replicas{job="pabal"} > 0
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: "Broker {{ $labels.instance }} has damage that does not heal"
          description: "pabal cluster check names the records, and the way out."

      - alert: PabalContradictingReplicas
        expr: pabal_contradicting_replicas{job="pabal"} > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "Broker {{ $labels.instance }} has committed records that its leader lacked"
          description: "Keep its disk. pabal cluster check shows what each replica has."

      - alert: PabalIncompleteReplicas
        expr: |
          pabal_incomplete_replicas{job="pabal"} > 0 or pabal_metadata_incomplete{job="pabal"} > 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "Broker {{ $labels.instance }} has lost data and not caught up"
          description: "Keep the other servers running, and replace no other disk."

      - alert: PabalFilesRepaired
        expr: pabal_log_repairs_total{job="pabal"} > 0
        labels:
          severity: warning
        annotations:
          summary: "Broker {{ $labels.instance }} has repaired files since its start"
          description: "Its log says what was damaged. Check the disk."

      - alert: PabalRecordsSetAside
        expr: pabal_log_set_aside_total{job="pabal"} > 0
        labels:
          severity: warning
        annotations:
          summary: "Broker {{ $labels.instance }} has removed committed records"
          description: "pabal cluster check names the folder that keeps them for a week."

      - alert: PabalMetadataLag
        expr: |
          pabal_metadata_offset{job="pabal"}
            < on (job) group_left () max by (job) (pabal_metadata_offset{job="pabal"} offset 1m)
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "Broker {{ $labels.instance }} does not follow the metadata log"
          description: "It misses changes that other brokers applied more than a minute ago."

      - alert: PabalProduceLatency
        expr: |
          histogram_quantile(0.99, sum by (job, instance, le) (
            rate(pabal_request_seconds_bucket{job="pabal", api="Produce"}[5m])
          )) > 0.5
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "Produce requests to {{ $labels.instance }} are slow"
          description: "1 % of them take longer than {{ $value | humanizeDuration }}."

      - alert: PabalRequestMemory
        expr: pabal_request_memory_bytes{job="pabal"} > 0.9 * 268435456
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "Requests fill the memory of {{ $labels.instance }}"
          description: "At queued.max.request.bytes (256 MiB by default) new requests have to wait."

      - alert: PabalCertificateExpires
        expr: pabal_certificate_expiry_timestamp_seconds{job="pabal"} - time() < 14 * 86400
        labels:
          severity: warning
        annotations:
          summary: "The certificate of {{ $labels.listener }} on {{ $labels.instance }} expires soon"
          description: "Clients cannot connect once it has expired."

      - alert: PabalAuthorityExpires
        expr: abs(pabal_authority_expiry_timestamp_seconds{job="pabal"} - time()) < 14 * 86400
        labels:
          severity: warning
        annotations:
          summary: "The authority {{ $labels.subject }} on {{ $labels.instance }} expires soon"
          description: "The certificates that it has issued are refused once it has expired."

      - alert: PabalClockInDoubt
        expr: abs(pabal_clock_ahead_seconds{job="pabal"}) > 300 or pabal_expiry_paused{job="pabal"} > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "The clock of {{ $labels.instance }} is wrong or unconfirmed"
          description: "While no majority of the clocks agrees, nothing expires by age."

      - alert: PabalOfflinePartitions
        expr: max by (job) (pabal_offline_partitions{job="pabal"}) > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "Partitions without a leader: {{ $value }}"
          description: "They can be neither read nor written. pabal cluster check says what to do."

      - alert: PabalUnderMinIsrPartitions
        expr: sum by (job) (pabal_under_min_isr_partitions{job="pabal"}) > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "Partitions below min.insync.replicas: {{ $value }}"
          description: "They refuse writes with acks=all. Run pabal cluster check, and stop no broker."

      - alert: PabalUnderReplicatedPartitions
        expr: sum by (job) (pabal_under_replicated_partitions{job="pabal"}) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "Partitions with a replica out of sync: {{ $value }}"
          description: "A broker is down or behind; its /ready says which replicas it lacks."

      - alert: PabalDiskFillsUp
        expr: |
          pabal_log_directory_free_bytes{job="pabal"}
            < 0.15 * pabal_log_directory_total_bytes{job="pabal"}
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.directory }} on {{ $labels.instance }} is nearly full"
          description: "Lower the retention, delete topics, or enlarge the volume."

      - alert: PabalLinkLag
        expr: max by (job, link) (pabal_link_lag_seconds{job="pabal"}) > 300
        labels:
          severity: warning
        annotations:
          summary: "Link {{ $labels.link }} is {{ $value }} s behind"
          description: "A fail-over would lose that much. pabal link describe shows the cause."

      - alert: PabalLinkStopped
        expr: |
          max by (job, link) (pabal_link_stopped_partitions{job="pabal"}) > 0
            or max by (job, link) (pabal_link_problems{job="pabal"}) > 0
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: "Link {{ $labels.link }} cannot copy everything"
          description: "pabal link describe says why, and the way out."

  # These rules need pabal.metrics.max.group.offsets on every broker.
  # Each rule of this group uses the results of those before it.
  - name: pabal-consumer-lag
    rules:
      - record: pabal:topic_partition_end
        expr: max by (job, topic, partition) (pabal_topic_partition_current_offset{job="pabal"})

      - record: pabal:topic_partition_length
        expr: |
          pabal:topic_partition_end
            - max by (job, topic, partition) (pabal_topic_partition_oldest_offset{job="pabal"})

      - record: pabal:consumergroup_lag
        # Deleted records do not count, so the lag is at most the partition's length.
        expr: |
          clamp_min(
            pabal:topic_partition_end - on (job, topic, partition) group_right ()
              max by (job, consumergroup, topic, partition) (pabal_consumergroup_current_offset{job="pabal"})
            <= on (job, topic, partition) group_left () pabal:topic_partition_length
            or
            pabal:topic_partition_length * on (job, topic, partition) group_right ()
              group by (job, consumergroup, topic, partition) (pabal_consumergroup_current_offset{job="pabal"}),
          0)

      - alert: PabalGroupStuck
        # One partition is enough. A slow group that still commits is not stuck.
        # The ranges bridge a failed scrape or a change of the coordinator.
        expr: |
          sum by (job, consumergroup, topic) (
            last_over_time(pabal:consumergroup_lag[2m]) > 0
            and last_over_time(pabal:consumergroup_lag[2m] offset 10m) > 0
            and max by (job, consumergroup, topic, partition)
                (last_over_time(pabal_consumergroup_current_offset{job="pabal"}[2m]))
              == max by (job, consumergroup, topic, partition)
                (last_over_time(pabal_consumergroup_current_offset{job="pabal"}[2m] offset 10m))
          )
        labels:
          severity: warning
        annotations:
          summary: "Group {{ $labels.consumergroup }} is stuck on {{ $labels.topic }}, {{ $value }} offsets behind"
          description: "pabal group describe names the partitions and their members. If the group no longer reads this topic, delete its offsets there."

      - alert: PabalGroupsLeftOut
        # The second part finds a broker that lacks the setting while others have it. Only
        # brokers have pabal_sick_brokers. The ranges bridge a failed scrape.
        expr: |
          last_over_time(pabal_consumergroup_offsets_truncated{job="pabal"}[2m]) > 0
          or (
            last_over_time(pabal_sick_brokers{job="pabal"}[2m])
            unless on (job, instance) last_over_time(pabal_consumergroup_offsets_truncated{job="pabal"}[2m])
            and on (job) last_over_time(pabal_consumergroup_offsets_truncated{job="pabal"}[2m])
          )
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "Broker {{ $labels.instance }} leaves groups out of its metrics"
          description: "No alert fires if those groups are stuck. Set or raise pabal.metrics.max.group.offsets, or delete unused groups."
