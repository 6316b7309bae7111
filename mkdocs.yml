# Build the site with "make docs".
site_name: Holdfast
site_description: Kubernetes operators for Garage, NATS and Rook that change clusters without losing data
site_dir: out/site
repo_url: !ENV REPO_URL
edit_uri: ""
hooks: [tools/mkdocs/hooks.py]
extra_css: [assets/site.css]

plugins:
  - search:
      # Punctuation also ends a word, except within a version number.
      separator: '[\s\-,:?()\[\]"/]+|\.(?!\d)'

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
  - Get started:
      - Overview: README.md
      - Start here:
          - getting-started.md
          - concepts/garage.md
          - concepts/nats.md
          - how-to/kubectl-plugin.md
          - how-to/plan-in-ci.md
      - Run it in production:
          - Install: install.md
          - production-checklist.md
          - how-to/sizing.md
          - failures.md
  - Garage:
      - Common tasks:
          - Give an application a bucket and a key: how-to/garage-clients.md
          - how-to/garage-buckets.md
          - how-to/garage-ingress.md
          - how-to/garage-node-local-pools.md
          - Grow from one Garage node to three: how-to/garage-replication-factor.md
          - how-to/garage-scale.md
          - how-to/garage-upgrade.md
      - Fix a problem:
          - troubleshooting/garage.md
          - how-to/garage-recovery.md
      - More tasks:
          - how-to/garage-keys.md
          - how-to/garage-configuration.md
          - how-to/garage-federation.md
      - Migrate:
          - how-to/garage-takeover.md
          - how-to/migrate-from-minio.md
          - how-to/garage-adopt.md
  - NATS:
      - Common tasks:
          - Give an application a NATS login and a stream: how-to/nats-clients.md
          - how-to/jetstream.md
          - how-to/nats-auth.md
          - how-to/nats-tls.md
          - Add or remove NATS servers: how-to/nats-scale.md
          - how-to/nats-upgrade.md
      - Fix a problem:
          - troubleshooting/nats.md
          - troubleshooting/jetstream.md
          - how-to/failing-consumer.md
          - troubleshooting/nats-auth.md
          - how-to/nats-replace-server.md
          - how-to/nats-repair.md
      - More tasks:
          - how-to/jetstream-connections.md
          - how-to/nats-accounts.md
          - how-to/nats-keys.md
          - how-to/jetstream-balancing.md
          - how-to/nats-supercluster.md
      - Migrate:
          - how-to/migrate-from-nats-helm.md
          - how-to/jetstream-adopt.md
  - Rook:
      - Replace the disk of a Ceph OSD: how-to/rook-replace-osd.md
      - how-to/rook-degraded.md
      - troubleshooting/rook.md
  - Operations:
      - Common tasks:
          - how-to/monitoring.md
          - Expand a full volume: how-to/expand-volumes.md
          - Reboot or upgrade every Node: how-to/node-maintenance.md
          - how-to/restart.md
          - how-to/delete.md
          - how-to/teams.md
          - how-to/rotate-credentials.md
      - Fix a problem:
          - runbooks.md
          - Replace a dead disk: how-to/replace-disk.md
          - how-to/lost-node.md
          - how-to/power-cuts.md
          - help.md
      - More tasks:
          - how-to/gitops.md
          - how-to/move-volume.md
          - how-to/configure-operators.md
          - how-to/platforms.md
  - Backups:
      - how-to/backups.md
      - how-to/backup-restore.md
      - Recover everything from backups: how-to/disaster-recovery.md
      - how-to/restore-volumes.md
      - troubleshooting/backup.md
  - Reference:
      - Garage API: reference/garage-api.md
      - reference/garage-compatibility.md
      - NATS API: reference/nats-api.md
      - reference/nats-limits.md
      - reference/nats-permissions.md
      - Backup API: reference/backup-api.md
      - reference/kubectl-holdfast.md
      - reference/backup-format.md
      - reference/s3-services.md
      - reference/rook-limits.md
      - reference/stability.md
      - reference/annotations.md
      - reference/waits.md
      - reference/metrics.md
      - reference/destructive-actions.md
      - reference/tested.md
      - reference/design-differences.md
      - Sample manifests: repository/config/samples/index.md
  - About:
      - demo.md
      - guarantees.md
      - benchmarks.md
      - Security: repository/SECURITY.md
      - Changelog: repository/CHANGELOG.md
  - Development:
      - architecture.md
      - Contributing: repository/CONTRIBUTING.md
      - repository/test/README.md
      - repository/test/e2e/chaos/README.md
      - Decision records: adr/index.md
