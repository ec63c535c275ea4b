# Alert rules for Postoffice. docs/monitoring.md has the scrape configuration, and says what to
# do about each alert. Give each cluster a job or namespace of its own.
# `page`: now; `ticket`: today. After a change in the repository, run scripts/alert-rules.
# An alert about a publisher has its condition twice: with the label `host`, and for nodes that
# tell no host.
groups:
  - name: postoffice
    rules:
      - alert: PostofficeNodeDown
        expr: up{job=~".*postoffice.*"} == 0
        for: 1m
        labels:
          severity: page
        annotations:
          summary: "{{ $labels.instance }} does not answer"
          description: "The cluster goes on while a majority of its voters is there."

      - alert: PostofficeClusterGone
        expr: max by (namespace, job) (max_over_time(up{job=~".*postoffice.*"}[1d])) unless on (namespace, job) up
        for: 2m
        labels:
          severity: page
        annotations:
          summary: "all nodes of {{ $labels.job }} are gone"
          description: "Prometheus finds nothing to scrape any more, so that no other alert can fire. In Kubernetes: `kubectl describe statefulset`."

      - alert: PostofficeNodeHalted
        expr: postoffice_node_halted == 1
        for: 2m
        labels:
          severity: page
        annotations:
          summary: "{{ $labels.instance }} cannot go on without a person: {{ $labels.reason }}"
          description: "`postoffice status` on this node says why, and names the next command."

      - alert: PostofficeNoLeader
        expr: sum by (namespace, job) (postoffice_raft_is_leader) == 0
        for: 30s
        labels:
          severity: page
        annotations:
          summary: "no node of {{ $labels.job }} leads"
          description: "Nothing is accepted and nothing is delivered until a majority of the voters is back."

      - alert: PostofficeLeaderChanges
        expr: sum by (namespace, job) (increase(postoffice_raft_leaderships_total[15m])) > 4
        labels:
          severity: ticket
        annotations:
          summary: "the leader of {{ $labels.job }} changes again and again"
          description: "{{ $value | humanize }} times in 15 minutes: look for a slow disk, a bad line or a node that is starved of processor time."

      - alert: PostofficeMemberMissing
        expr: min by (namespace, job, member) (postoffice_member_up and on (namespace, job, instance) postoffice_raft_is_leader == 1) == 0
        for: 2m
        labels:
          severity: page
        annotations:
          summary: "the leader of {{ $labels.job }} misses member {{ $labels.member }}"
          description: "It is unreachable or quarantined: GET /api/cluster says which, with the reason."

      - alert: PostofficeMemberBehind
        expr: max by (namespace, job, member) (postoffice_member_lag_entries and on (namespace, job, instance) postoffice_raft_is_leader == 1) > 10000
        for: 5m
        labels:
          severity: ticket
        annotations:
          summary: "member {{ $labels.member }} of {{ $labels.job }} is {{ $value | humanize }} entries behind"
          description: "If it stays so, entries that it lacks leave the log, and it is rebuilt from a snapshot."

      - alert: PostofficeNotWritable
        expr: max by (namespace, job) (postoffice_writable) == 0
        for: 1m
        labels:
          severity: page
        annotations:
          summary: "no node of {{ $labels.job }} takes messages"
          description: "/readyz/write?verbose on each node says why."

      # --retention-min keeps the store below 85 % of its space, so this alert and the next begin at 90 % then.
      - alert: PostofficeStoreNearLimit
        expr: >
          (postoffice_store_file_bytes - postoffice_store_reusable_bytes) / postoffice_store_limit_bytes > 0.9 * 0.9
          or ((postoffice_store_file_bytes - postoffice_store_reusable_bytes) / postoffice_store_limit_bytes > 0.75 * 0.9
          unless postoffice_retention_min_seconds > 0)
        for: 10m
        labels:
          severity: ticket
        annotations:
          summary: "the store of {{ $labels.instance }} holds {{ $value | humanizePercentage }} of --max-store-bytes"
          description: "From 90 % on messages are refused with 507. `postoffice status` says what takes the room.{{ with printf `postoffice_publisher_held_bytes{namespace=%q,job=%q}` $labels.namespace $labels.job | query }}{{ with first . }} Publisher {{ .Labels.publisher }} ({{ .Labels.topic }} to {{ .Labels.host }}) holds about {{ .Value | humanize1024 }}B.{{ end }}{{ end }}"

      # The last line is for nodes before 0.6.0.
      - alert: PostofficeDiskNearlyFull
        expr: >
          postoffice_disk_room_bytes < postoffice_disk_reserve_bytes / 9
          or postoffice_disk_room_bytes < (postoffice_store_file_bytes - postoffice_store_reusable_bytes) / 9
          or ((postoffice_disk_room_bytes < postoffice_disk_reserve_bytes
          or postoffice_disk_room_bytes < (postoffice_store_file_bytes - postoffice_store_reusable_bytes) / 3)
          unless postoffice_retention_min_seconds > 0)
          or (postoffice_disk_free_bytes < 2 * postoffice_disk_reserve_bytes unless postoffice_disk_room_bytes)
        for: 5m
        labels:
          severity: page
        annotations:
          summary: "the disk of {{ $labels.instance }} has {{ $value | humanize1024 }}B left"
          description: "Below --min-free-bytes messages are refused with 507.{{ with printf `postoffice_publisher_held_bytes{namespace=%q,job=%q}` $labels.namespace $labels.job | query }}{{ with first . }} Publisher {{ .Labels.publisher }} ({{ .Labels.topic }} to {{ .Labels.host }}) holds about {{ .Value | humanize1024 }}B.{{ end }}{{ end }}"

      - alert: PostofficeTopicNearlyFull
        expr: max by (namespace, job, topic) (postoffice_topic_bytes / postoffice_topic_limit_bytes) > 0.9
        for: 5m
        labels:
          severity: ticket
        annotations:
          summary: "topic {{ $labels.topic }} has {{ $value | humanizePercentage }} of its max_backlog_bytes"
          description: "Messages that do not fit are refused with 507."

      - alert: PostofficeInboxRefuses
        expr: max by (namespace, job, topic, cause) (postoffice_inbox_trouble) == 1
        for: 2m
        labels:
          severity: ticket
        annotations:
          summary: "the inbox of topic {{ $labels.topic }} refuses webhooks: {{ $labels.cause }}"
          description: "Some senders never repeat them. postoffice topic refusals says why."

      - alert: PostofficeSiteSilent
        expr: min by (namespace, job, topic, site) (postoffice_link_silent) == 1
        for: 10m
        labels:
          severity: ticket
        annotations:
          summary: "site {{ $labels.site }} does not reach topic {{ $labels.topic }}"
          description: "It is down or cut off, or its link is paused or refused. Its messages wait there."

      # The other kinds of trouble have alerts of their own.
      - alert: PostofficeTrouble
        expr: max by (namespace, job, kind) (postoffice_troubles{kind=~"dropped|topic_full|keys_full|site_loss|member_faulty"}) > 0
        for: 2m
        labels:
          severity: ticket
        annotations:
          summary: "{{ $labels.job }} has {{ $value }} troubles of the kind {{ $labels.kind }}"
          description: "`postoffice status` names them, each with the next step."

      # A node forgets its last backup when it restarts. A new cluster has two days for its first.
      - alert: PostofficeBackupMissing
        expr: >
          time() - max by (namespace, job) (max_over_time(postoffice_backup_completed_timestamp_seconds[2d])) > 2 * 86400
          and on (namespace, job) postoffice_backup_completed_timestamp_seconds offset 2d
        labels:
          severity: ticket
        annotations:
          summary: "no node of {{ $labels.job }} has sent a backup for two days"
          description: "Look at the job that runs `postoffice backup`. Silence this alert if you back up in another way."

      - alert: PostofficeDiskSlow
        expr: rate(postoffice_log_sync_seconds_total[5m]) / rate(postoffice_log_syncs_total[5m]) > 0.1
        for: 5m
        labels:
          severity: ticket
        annotations:
          summary: "a synced write takes {{ $value | humanizeDuration }} on {{ $labels.instance }}"
          description: "Every message waits for one on a majority of the nodes."

      - alert: PostofficeClusterCertificateExpires
        expr: (postoffice_cluster_certificate_expiry_timestamp_seconds > 0) - time() < 7 * 86400
        for: 1h
        labels:
          severity: ticket
        annotations:
          summary: "the certificate of {{ $labels.instance }} for other nodes expires in {{ $value | humanizeDuration }}"
          description: "After that the others refuse each new connection of this node. Replace the file of --cluster-tls-cert, or of --cluster-tls-ca if the authority expires first: they are read again by themselves."

      - alert: PostofficeCertificateExpires
        expr: (postoffice_http_certificate_expiry_timestamp_seconds > 0) - time() < 7 * 86400
        for: 1h
        labels:
          severity: ticket
        annotations:
          summary: "the certificate of {{ $labels.instance }} for clients expires in {{ $value | humanizeDuration }}"
          description: "After that clients refuse to connect. Replace the files of --tls-cert and --tls-key: they are read again by themselves."

      - alert: PostofficeClientCertificateExpires
        expr: >
          (min by (namespace, job, publisher, topic) (postoffice_publisher_certificate_expiry_timestamp_seconds) - time() < 7 * 86400)
          * on (namespace, job, publisher) group_left (host) topk by (namespace, job, publisher) (1, postoffice_publisher_info)
          or on (namespace, job, publisher)
          min by (namespace, job, publisher, topic) (postoffice_publisher_certificate_expiry_timestamp_seconds) - time() < 7 * 86400
        for: 1h
        labels:
          severity: ticket
        annotations:
          summary: "the client certificate of publisher {{ $labels.publisher }}{{ with $labels.host }} for {{ . }}{{ end }} expires in {{ $value | humanizeDuration }}"
          description: "After that its target refuses the messages of topic {{ $labels.topic }}. Give the publisher a new client_certificate."

      - alert: PostofficeCaCertificateExpires
        expr: >
          (min by (namespace, job, publisher, topic) (postoffice_publisher_ca_certificate_expiry_timestamp_seconds) - time() < 7 * 86400)
          * on (namespace, job, publisher) group_left (host) topk by (namespace, job, publisher) (1, postoffice_publisher_info)
          or on (namespace, job, publisher)
          min by (namespace, job, publisher, topic) (postoffice_publisher_ca_certificate_expiry_timestamp_seconds) - time() < 7 * 86400
        for: 1h
        labels:
          severity: ticket
        annotations:
          summary: "the ca_certificate of publisher {{ $labels.publisher }}{{ with $labels.host }} for {{ . }}{{ end }} expires in {{ $value | humanizeDuration }}"
          description: "After that it cannot send the messages of topic {{ $labels.topic }}. Give the publisher a new ca_certificate."

      - alert: PostofficeStoreDamaged
        expr: postoffice_scrub_errors_total > 0
        for: 10m
        labels:
          severity: page
        annotations:
          summary: "the store of {{ $labels.instance }} has {{ $value }} damaged records"
          description: "It was not rebuilt from the other members: there are none, or no majority without it."

      - alert: PostofficeBacklogOld
        expr: >
          (max by (namespace, job, publisher, topic) (postoffice_publisher_oldest_undelivered_age_seconds unless on (namespace, job, publisher) postoffice_publisher_state{state="paused"} == 1) > 3600)
          * on (namespace, job, publisher) group_left (host) topk by (namespace, job, publisher) (1, postoffice_publisher_info)
          or on (namespace, job, publisher)
          max by (namespace, job, publisher, topic) (postoffice_publisher_oldest_undelivered_age_seconds unless on (namespace, job, publisher) postoffice_publisher_state{state="paused"} == 1) > 3600
        for: 5m
        labels:
          severity: ticket
        annotations:
          summary: "publisher {{ $labels.publisher }} ({{ $labels.topic }}{{ with $labels.host }} to {{ . }}{{ end }}) is {{ $value | humanizeDuration }} behind"
          description: "GET /api/publishers/{{ $labels.publisher }} shows its state and last error."

      - alert: PostofficeCircuitOpen
        expr: >
          (max by (namespace, job, publisher, topic) (postoffice_publisher_state{state="circuit_open"}) == 1)
          * on (namespace, job, publisher) group_left (host) topk by (namespace, job, publisher) (1, postoffice_publisher_info)
          or on (namespace, job, publisher)
          max by (namespace, job, publisher, topic) (postoffice_publisher_state{state="circuit_open"}) == 1
        for: 15m
        labels:
          severity: ticket
        annotations:
          summary: "the target of publisher {{ $labels.publisher }} ({{ $labels.topic }}{{ with $labels.host }} to {{ . }}{{ end }}) has been down for a quarter of an hour"
          description: "Its messages wait and are delivered when a probe succeeds."

      - alert: PostofficePausedLong
        expr: >
          (max by (namespace, job, publisher, topic) (postoffice_publisher_oldest_undelivered_age_seconds and on (namespace, job, publisher) postoffice_publisher_state{state="paused"} == 1 unless on (namespace, job, publisher) postoffice_publisher_halted) > 86400)
          * on (namespace, job, publisher) group_left (host) topk by (namespace, job, publisher) (1, postoffice_publisher_info)
          or on (namespace, job, publisher)
          max by (namespace, job, publisher, topic) (postoffice_publisher_oldest_undelivered_age_seconds and on (namespace, job, publisher) postoffice_publisher_state{state="paused"} == 1 unless on (namespace, job, publisher) postoffice_publisher_halted) > 86400
        for: 1h
        labels:
          severity: ticket
        annotations:
          summary: "publisher {{ $labels.publisher }} ({{ $labels.topic }}{{ with $labels.host }} to {{ . }}{{ end }}) is paused, and its messages have waited for {{ $value | humanizeDuration }}"
          description: "They stay in the store until it is resumed. `postoffice publisher show {{ $labels.publisher }}` says who has paused it, and why."

      - alert: PostofficeTargetGone
        expr: >
          (max by (namespace, job, publisher, topic) (postoffice_publisher_halted{reason="gone"}))
          * on (namespace, job, publisher) group_left (host) topk by (namespace, job, publisher) (1, postoffice_publisher_info)
          or on (namespace, job, publisher)
          max by (namespace, job, publisher, topic) (postoffice_publisher_halted{reason="gone"})
        for: 5m
        labels:
          severity: ticket
        annotations:
          summary: "publisher {{ $labels.publisher }} ({{ $labels.topic }}{{ with $labels.host }} to {{ . }}{{ end }}) is paused, because its target answered 410"
          description: "Its messages wait until you run `postoffice publisher resume {{ $labels.publisher }}`, or delete it."

      - alert: PostofficeRestoredPaused
        expr: count by (namespace, job) (max by (namespace, job, publisher) (postoffice_publisher_halted{reason="restored"}))
        for: 1h
        labels:
          severity: ticket
        annotations:
          summary: "{{ $value }} publishers of {{ $labels.job }} are still paused after a restore"
          description: "`postoffice publisher list --state paused` shows them. Nothing is sent until you resume them."

      # A replay can offset the gauge, and the counter begins anew with each leader.
      - alert: PostofficeDeadLetters
        expr: >
          (max by (namespace, job, publisher, topic) (increase(postoffice_publisher_dead_total[1h]) > 0 and postoffice_publisher_dead_messages > 0 or delta(postoffice_publisher_dead_messages[1h]) > 0))
          * on (namespace, job, publisher) group_left (host) topk by (namespace, job, publisher) (1, postoffice_publisher_info)
          or on (namespace, job, publisher)
          max by (namespace, job, publisher, topic) (increase(postoffice_publisher_dead_total[1h]) > 0 and postoffice_publisher_dead_messages > 0 or delta(postoffice_publisher_dead_messages[1h]) > 0)
        labels:
          severity: ticket
        annotations:
          summary: "publisher {{ $labels.publisher }} ({{ $labels.topic }}{{ with $labels.host }} to {{ . }}{{ end }}) has new dead letters"
          description: "GET /api/messages?publisher={{ $labels.publisher }}&state=dead lists them; retry or discard decides."

      # A publisher without series of its own shows only in the total.
      - alert: PostofficeDeadLettersUntold
        expr: >
          max by (namespace, job) (postoffice_dead_messages - min_over_time(postoffice_dead_messages[1h])) > 0
          and on (namespace, job) postoffice_publishers > 500
          unless on (namespace, job) postoffice_publisher_dead_messages > min_over_time(postoffice_publisher_dead_messages[1h])
        labels:
          severity: ticket
        annotations:
          summary: "a publisher of {{ $labels.job }} has new dead letters"
          description: "`postoffice publisher list --sort dead` shows which; retry or discard decides."

      - alert: PostofficeAmbiguous
        expr: >
          (max by (namespace, job, publisher, topic) (postoffice_publisher_ambiguous_messages) > 0)
          * on (namespace, job, publisher) group_left (host) topk by (namespace, job, publisher) (1, postoffice_publisher_info)
          or on (namespace, job, publisher)
          max by (namespace, job, publisher, topic) (postoffice_publisher_ambiguous_messages) > 0
        labels:
          severity: ticket
        annotations:
          summary: "{{ $value | humanize }} deliveries of publisher {{ $labels.publisher }} ({{ $labels.topic }}{{ with $labels.host }} to {{ . }}{{ end }}) wait for a decision"
          description: "Nobody knows whether the target has them: ask it, then retry or discard (state=ambiguous)."

      - alert: PostofficeIdempotencyKeysNearLimit
        expr: postoffice_idempotency_keys / postoffice_idempotency_keys_limit > 0.8
        for: 10m
        labels:
          severity: ticket
        annotations:
          summary: "{{ $labels.instance }} remembers {{ $value | humanizePercentage }} of as many idempotency keys as it may"
          description: "Beyond the limit requests with a new key get 429 until old ones expire, 24 hours after they came."

      - alert: PostofficeDefinitionsNotApplied
        expr: postoffice_definitions_unapplied > 0
        for: 5m
        labels:
          severity: ticket
        annotations:
          summary: "{{ $labels.instance }} differs from its file of definitions"
          description: "`postoffice status` says why. Topics or publishers of the file may be missing."

      - alert: PostofficeRecoveryFails
        expr: postoffice_recovery_hosts_failing > 0 or postoffice_recovery_entries_waiting > 0
        for: 30m
        labels:
          severity: ticket
        annotations:
          summary: "messages may wait at applications that could not publish them"
          description: "`recovery` of the topics (GET /api/topics) says which origin host fails, or which entry cannot be published, and why."

      - alert: PostofficeClientsNearLimit
        expr: >
          postoffice_http_connections{job=~".*postoffice.*"} / postoffice_http_connections_limit > 0.8
          or increase(postoffice_http_refused_total{job=~".*postoffice.*"}[5m]) > 0
        for: 5m
        labels:
          severity: ticket
        annotations:
          summary: "{{ $labels.instance }} is nearly full of clients, or refuses some"
          description: "Look for clients that keep connections they do not use, or raise the limit of open files (ulimit -n, LimitNOFILE): up to 4,096 connections it is nearly half of that."

      - alert: PostofficeDescriptorsNearLimit
        expr: process_open_fds{job=~".*postoffice.*"} / process_max_fds > 0.8
        for: 5m
        labels:
          severity: ticket
        annotations:
          summary: "{{ $labels.instance }} has {{ $value | humanizePercentage }} of its descriptors open"
          description: "Raise the limit of open files (ulimit -n, LimitNOFILE)."
