# Build the site with "make docs".
site_name: Holdfast
site_description: Kubernetes operators for Garage, NATS and Rook that change clusters without losing data
site_dir: out/site
repo_url: !ENV REPO_URL
edit_uri: ""
hooks: [tools/mkdocs/hooks.py]
extra_css: [assets/site.css]

strict: true
validation:
  omitted_files: warn
  absolute_links: warn
  unrecognized_links: warn
  anchors: warn
not_in_nav: /adr/

theme:
  name: material
  font: false
  icon: {logo: material/anchor}
  features: [navigation.tabs, navigation.sections, navigation.footer, content.code.copy, search.highlight]
  palette:
    - media: "(prefers-color-scheme: light)"
      scheme: default
      primary: teal
      toggle: {icon: material/weather-night, name: Switch to dark mode}
    - media: "(prefers-color-scheme: dark)"
      scheme: slate
      primary: teal
      toggle: {icon: material/weather-sunny, name: Switch to light mode}

markdown_extensions:
  - admonition
  - toc: {permalink: true}
  - pymdownx.highlight:
      # Most console blocks have no prompt, so the console lexer would show the commands as output.
      extend_pygments_lang: [{name: console, lang: bash}]
  - pymdownx.superfences:
      custom_fences:
        - name: mermaid
          class: mermaid
          format: !!python/name:pymdownx.superfences.fence_code_format

nav:
  - Home:
      - Overview: README.md
      - features.md
      - Comparison: comparison.md
      - demo.md
      - getting-started.md
      - practice.md
      - install.md
      - production-checklist.md
      - guarantees.md
      - failures.md
      - glossary.md
      - benchmarks.md
      - Security: repository/SECURITY.md
      - Changelog: repository/CHANGELOG.md
  - Garage:
      - Concepts: concepts/garage.md
      - Repair:
          - troubleshooting/garage.md
          - how-to/garage-recovery.md
          - how-to/garage-repair-metadata.md
          - how-to/garage-replace-volume.md
          - how-to/garage-verification.md
          - how-to/garage-backup.md
      - Use:
          - how-to/garage-clients.md
          - how-to/garage-buckets.md
          - how-to/garage-keys.md
          - how-to/garage-adopt.md
          - how-to/garage-delete-buckets.md
          - how-to/garage-ingress.md
          - how-to/garage-tenants.md
          - how-to/garage-external.md
          - concepts/garage-ownership.md
      - Operate:
          - how-to/garage-scale.md
          - how-to/garage-drain.md
          - how-to/garage-volumes.md
          - how-to/garage-move-node.md
          - how-to/garage-upgrade.md
          - how-to/garage-configuration.md
          - how-to/garage-maintenance.md
          - how-to/garage-restart.md
          - how-to/garage-replication-factor.md
          - how-to/garage-delete.md
          - how-to/garage-retire-site.md
      - Deploy:
          - how-to/garage-sizing.md
          - how-to/garage-node-local-pools.md
          - how-to/garage-manual-nodes.md
          - how-to/garage-gateways.md
          - how-to/garage-federation.md
          - how-to/garage-sidecars.md
          - how-to/garage-disk-scans.md
          - how-to/garage-without-operator.md
          - how-to/garage-power-loss.md
      - Migrate:
          - how-to/garage-takeover.md
          - how-to/migrate-from-garage-operator.md
          - how-to/migrate-from-garage-helm.md
          - how-to/migrate-from-minio.md
          - how-to/garage-migrate-to-pools.md
          - how-to/garage-v1beta1.md
  - NATS:
      - Clusters:
          - concepts/nats.md
          - how-to/nats-clients.md
          - how-to/nats-tls.md
          - how-to/nats-client-certificates.md
          - how-to/nats-certificate-renewal.md
          - how-to/nats-network-policy.md
          - how-to/nats-configuration.md
          - how-to/nats-system-user.md
          - how-to/nats-scale.md
          - how-to/nats-keda.md
          - how-to/nats-volumes.md
          - how-to/nats-zones.md
          - how-to/nats-upgrade.md
          - how-to/nats-maintenance.md
          - how-to/nats-delete.md
          - how-to/migrate-from-nats-helm.md
          - how-to/nats-supercluster.md
          - how-to/nats-supercluster-remove.md
          - how-to/nats-leaf-nodes.md
      - Repair:
          - troubleshooting/nats.md
          - how-to/nats-repair.md
          - how-to/nats-choose-replica.md
          - how-to/nats-replica-files.md
          - how-to/nats-verification.md
          - how-to/nats-replace-server.md
          - how-to/nats-backup.md
          - concepts/nats-damage.md
      - JetStream:
          - how-to/jetstream.md
          - how-to/jetstream-change.md
          - how-to/jetstream-adopt.md
          - how-to/jetstream-mirrors.md
          - how-to/jetstream-delete.md
          - how-to/jetstream-lost-stream.md
          - how-to/jetstream-connections.md
          - how-to/migrate-from-nack.md
          - how-to/jetstream-balancing.md
          - how-to/jetstream-moves.md
          - troubleshooting/jetstream.md
      - Accounts:
          - how-to/nats-static-auth.md
          - how-to/nats-static-accounts.md
          - concepts/nats-auth.md
          - how-to/nats-accounts.md
          - how-to/nats-add-account.md
          - how-to/nats-credentials.md
          - how-to/nats-teams.md
          - how-to/nats-subjects.md
          - how-to/nats-auth-callout.md
          - how-to/nats-keys.md
          - how-to/nats-delete-account.md
          - how-to/nats-auth.md
          - troubleshooting/nats-auth.md
  - Rook:
      - how-to/rook-replace-osd.md
      - how-to/rook-degraded.md
      - how-to/rook-swap-disk.md
      - how-to/rook-shared-disk.md
      - troubleshooting/rook.md
  - Operations:
      - how-to/kubectl-plugin.md
      - how-to/preview-changes.md
      - how-to/check-node.md
      - how-to/monitoring.md
      - runbooks.md
      - how-to/gitops.md
      - how-to/platforms.md
      - how-to/lost-node.md
      - how-to/power-cuts.md
      - how-to/volume-autoscaling.md
  - Backups:
      - Back up:
          - how-to/backups.md
          - how-to/backup-destinations.md
          - how-to/backup-retention.md
          - how-to/backup-security.md
          - how-to/disaster-preparation.md
          - troubleshooting/backup.md
      - Restore:
          - how-to/backup-restore.md
          - how-to/disaster-recovery.md
          - how-to/undo-prune.md
          - how-to/restore-volumes.md
          - how-to/recover-from-backups.md
          - how-to/backup-restore-elsewhere.md
          - how-to/move-kubernetes-cluster.md
  - Reference:
      - Garage API: reference/garage-api.md
      - reference/garage-compatibility.md
      - reference/garage-limits.md
      - reference/garage-conditions.md
      - reference/garage-takeover.md
      - NATS API: reference/nats-api.md
      - reference/nats-limits.md
      - reference/nats-permissions.md
      - Backup API: reference/backup-api.md
      - reference/kubectl-holdfast.md
      - reference/backup-format.md
      - reference/backup-limits.md
      - reference/rook-limits.md
      - reference/annotations.md
      - reference/waits.md
      - reference/metrics.md
      - reference/destructive-actions.md
      - reference/tests.md
      - reference/design-differences.md
      - Sample manifests: repository/config/samples/index.md
  - Development:
      - architecture.md
      - Contributing: repository/CONTRIBUTING.md
      - design/garage-drain.md
      - design/garage-false-alarms.md
      - design/garage-server.md
      - design/nats-false-alarms.md
      - Decision records: adr/index.md
