#!/bin/sh
# Boots systemd in the namespaces of this process, on an overlay of this machine's files that ends with it. The first
# argument, the project's folder, is mounted at /opt/henge. The second is the path of Node, for the command `henge`.
# The third is the type of this machine's control groups: cgroup or cgroup2.
set -e
# Mounts below this folder are visible only in this namespace.
top=/mnt
mount -t tmpfs tmpfs "$top"
mkdir "$top/upper" "$top/work" "$top/root"
mount -t overlay overlay -o "lowerdir=/,upperdir=$top/upper,workdir=$top/work" "$top/root"
cd "$top/root"
mkdir -p opt/henge
mount --bind "$1" opt/henge
mount -t proc proc proc
mount -t sysfs sysfs sys
mount -t tmpfs tmpfs run
mount -t tmpfs tmpfs tmp
mount --rbind /dev dev
if [ "$3" = cgroup2 ]; then
  mount -t cgroup2 cgroup2 sys/fs/cgroup
else
  mount -t tmpfs tmpfs sys/fs/cgroup
  mkdir sys/fs/cgroup/systemd
  mount -t cgroup -o none,name=systemd cgroup sys/fs/cgroup/systemd
fi
# This machine's own services must not start.
rm -f etc/systemd/system/*.wants/*
printf '#!/bin/sh\nexec "%s" /opt/henge/dist/cli/main.js "$@"\n' "$2" >usr/local/bin/henge
chmod +x usr/local/bin/henge
export container=lxc
exec chroot . /lib/systemd/systemd --system --unit=basic.target --show-status=no
