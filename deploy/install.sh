#!/bin/sh
# Installs a machine's folder of `henge init` into /etc/henge, and starts its systemd units.
#
#   install.sh                            on this machine, as root
#   install.sh [SSH-OPTION...] USER@HOST  on that machine, through ssh; USER is root, or needs no password for sudo
#
# With --no-node as the first argument only etcd starts, and the node's settings stay as they are.
# A later run restarts only a service whose settings have changed. A replaced file is kept as NAME.old.
set -eu
folder=$(dirname -- "$0")

fail() {
  echo "install.sh: $*" >&2
  exit 1
}

units=henge option=
if [ "${1:-}" = --no-node ]; then
  units='' option=$1
  shift
fi
# The key comes before its certificate: a node that reads them in between tries again.
files='henge.yaml secret users.json ca.crt node.key node.crt henge.service'
if [ -e "$folder/etcd.yaml" ]; then
  units="henge-etcd${units:+ $units}"
  files="$files etcd.yaml machines-ca.crt henge-etcd.service"
fi
for file in $files; do
  [ -r "$folder/$file" ] || fail "$folder/$file cannot be read. Run this script in a folder of henge init."
done

case ${1:-} in
  -h | --help) exec sed -n '2,/^set /s/^# \{0,1\}//p' "$0" ;;
esac
if [ $# -gt 0 ]; then
  # The other machine expands the variables.
  # shellcheck disable=SC2016
  there='d=$(mktemp -d) && trap "rm -rf $d" EXIT && tar -xmof - -C "$d" &&
    if [ "$(id -u)" = 0 ]; then sudo=; else sudo=sudo; fi && $sudo sh "$d/install.sh"'
  # shellcheck disable=SC2029,SC2086
  tar -cf - -C "$folder" install.sh $files | ssh "$@" "$there $option"
  exit
fi

# The value of a key in a YAML file, without quotes.
setting() { sed -n "s/^$1: *\"\{0,1\}\([^\" ]*\).*/\1/p" "$2"; }

# Programs must be where systemd looks for them.
PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin
name=$(setting name "$folder/henge.yaml")
[ "$(id -u)" = 0 ] || fail 'run it as root, or name a machine: install.sh root@HOST'
[ -d /run/systemd/system ] || fail 'this machine does not run systemd. Use: henge serve --config henge.yaml'
command -v henge >/dev/null || fail "henge is not in $PATH. Install the package henge-server."
if [ -e "$folder/etcd.yaml" ]; then
  command -v etcd >/dev/null || fail "etcd is not in $PATH. Install it; Debian's package is etcd-server."
fi
if [ -e /etc/henge/henge.yaml ]; then
  installed=$(setting name /etc/henge/henge.yaml)
  [ "${installed:-$name}" = "$name" ] ||
    fail "this machine has the node $installed, not $name. To replace it, stop it and delete /etc/henge."
fi
henge serve --config "$folder/henge.yaml" --print-config >/dev/null || fail 'nothing was installed.'

id henge >/dev/null 2>&1 || useradd --system --user-group --home-dir /var/lib/henge --shell /bin/false henge
install -d -m 755 /etc/henge
stale=
for file in $files; do
  case $file in henge.*) [ -z "$option" ] || continue ;; esac
  case $file in
    *.service) target=/etc/systemd/system/$file owner=root mode=644 ;;
    *.crt) target=/etc/henge/$file owner=root mode=644 ;;
    *) target=/etc/henge/$file owner=henge mode=600 ;;
  esac
  if ! cmp -s "$folder/$file" "$target"; then
    [ ! -e "$target" ] || cp -p "$target" "$target.old"
    # Both services load new certificates by themselves, and the node new users.
    case $file in
      henge.yaml | henge.service | secret) stale="$stale henge" ;;
      etcd.yaml | henge-etcd.service | machines-ca.crt) stale="$stale henge-etcd" ;;
    esac
  fi
  install -o "$owner" -m "$mode" "$folder/$file" "$target.new"
  mv "$target.new" "$target"
done

systemctl daemon-reload
for unit in $units; do
  systemctl enable --quiet "$unit"
  case "$stale " in
    *" $unit "*) systemctl restart "$unit" ;;
    *) systemctl start "$unit" ;;
  esac
done

# A service with a wrong address or a used port ends at once, and systemd starts it again and again.
sleep 3
for unit in $units; do
  pid=$(systemctl show --property=MainPID --value "$unit")
  restarts=$(systemctl show --property=NRestarts --value "$unit")
  [ "$pid" = 0 ] || [ "$restarts" != 0 ] || continue
  # It may have failed long ago.
  sleep 3
  [ "$pid" = 0 ] || [ "$pid" != "$(systemctl show --property=MainPID --value "$unit")" ] || continue
  journalctl --unit="$unit" --lines=10 --output=cat --no-pager >&2
  fail "$unit does not stay up. journalctl --unit=$unit has its log."
done
echo "$name is installed, and runs: ${units:-nothing}"
