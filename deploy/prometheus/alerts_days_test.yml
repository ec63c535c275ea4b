# Like alerts_test.yml, for the alerts that take days: these are evaluated once an hour.
rule_files:
  - alerts.yml

evaluation_interval: 1h

tests:
  # Cluster a never makes a backup. Cluster b has made one after a day, and was then restarted.
  - interval: 1h
    input_series:
      - series: 'postoffice_backup_completed_timestamp_seconds{job="a",instance="a1"}'
        values: '0x50'
      - series: 'postoffice_backup_completed_timestamp_seconds{job="b",instance="b1"}'
        values: '0x23 86400 0x25'
    alert_rule_test:
      - eval_time: 47h
        alertname: PostofficeBackupMissing
        exp_alerts: []
      - eval_time: 49h
        alertname: PostofficeBackupMissing
        exp_alerts:
          - exp_labels:
              severity: ticket
              job: a
            exp_annotations:
              summary: "no node of a has sent a backup for two days"
              description: "Fix the job that runs `postoffice backup`, or silence this alert if you back up in another way."
