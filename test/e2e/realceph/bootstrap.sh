#!/bin/bash
# Starts a Ceph cluster with one monitor, one manager and no OSDs, and leaves the daemons running.
# Usage: bootstrap.sh MONITOR_IP
set -euo pipefail

fsid=$(cat /proc/sys/kernel/random/uuid)
keyring=/etc/ceph/ceph.client.admin.keyring
mkdir -p /run/ceph /var/lib/ceph/{mon/ceph-a,mgr/ceph-a,bootstrap-osd}
cat - /etc/ceph-test.conf >/etc/ceph/ceph.conf <<EOF
[global]
fsid = $fsid
mon_host = v2:$1:3300
EOF

ceph-authtool -C $keyring -g -n client.admin --cap mon 'allow *' --cap mgr 'allow *' --cap osd 'allow *'
ceph-authtool -C /var/lib/ceph/mgr/ceph-a/keyring -g -n mgr.a --cap mon 'allow profile mgr' --cap osd 'allow *'
ceph-authtool -C /var/lib/ceph/bootstrap-osd/ceph.keyring -g -n client.bootstrap-osd \
  --cap mon 'allow profile bootstrap-osd'
ceph-authtool -C /tmp/keyring -g -n mon. --cap mon 'allow *'
cat $keyring /var/lib/ceph/mgr/ceph-a/keyring /var/lib/ceph/bootstrap-osd/ceph.keyring >>/tmp/keyring

monmaptool --create --addv a "[v2:$1:3300]" --fsid "$fsid" /tmp/monmap
ceph-mon --mkfs -i a --monmap /tmp/monmap --keyring /tmp/keyring
ceph-mon -i a
# The tests need none of the manager's Python modules, which are slow to load.
ceph-mgr -i a --mgr-module-path "$(mktemp -d)"
