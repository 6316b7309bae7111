#!/busybox sh
# The initramfs of the guest. It mounts the root file system, runs the test $HOLDFAST_GUEST there and ends QEMU.
/busybox insmod /virtio_blk.ko
/busybox mkdir -p /dev /new
/busybox mount -t devtmpfs dev /dev
/busybox mount -t ext4 /dev/vda /new
/busybox mount --move /dev /new/dev
exec /busybox switch_root /new /bin/bash -c '
  export PATH=/usr/local/bin:/usr/sbin:/usr/bin HOME=/root
  mount -t proc proc /proc
  mount -t sysfs sys /sys
  mount -t cgroup2 -o nsdelegate cgroup2 /sys/fs/cgroup
  mount -t tmpfs run /run
  mount --mkdir -t tmpfs shm /dev/shm
  ln -s /proc/self/fd /dev/fd
  ln -s fd/0 /dev/stdin; ln -s fd/1 /dev/stdout; ln -s fd/2 /dev/stderr
  hostname guest
  echo 127.0.0.1 localhost guest >/etc/hosts
  ip link set lo up
  /usr/lib/systemd/systemd-udevd --daemon
  udevadm trigger --subsystem-match=block --settle
  HOLDFAST_FULL=1 /test -test.v -test.run "^$HOLDFAST_GUEST\$"
  echo "guest exit code $?"
  sleep 1 # lets the console drain
  echo b >/proc/sysrq-trigger'
