#!/bin/sh
# Installs a machine's folder of `henge init` into /etc/henge, and starts its systemd units.
#
#   install.sh                            on this machine, as root
#   install.sh [SSH-OPTION...] USER@HOST  on that machine, through ssh; USER is root, or needs no password for sudo
#
# With --no-node as the first argument only etcd starts, and the node's settings stay as they are.
# A later run restarts only a service whose settings have changed. A replaced file is kept as NAME.old.
# Other files of the folder are installed too if the settings name them, as $CONFIG_DIR/NAME or /etc/henge/NAME.
set -euf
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
  # Only the other machine is sure to have henge, so every file is sent whose name occurs in the settings.
  settings=$(cat "$folder/henge.yaml" "$folder/etcd.yaml" 2>/dev/null | tr -d '\000' | sed '/^ *#/d')
  # shellcheck disable=SC2029,SC2086
  {
    printf './%s\n' install.sh $files
    (cd -- "$folder" >/dev/null && find -L . -type f) | while IFS= read -r file; do
      case $settings in *"${file#.}"*) printf '%s\n' "$file" ;; esac
    done
  } | sort -u | tar -chf - -C "$folder" -T - | ssh "$@" "$there $option"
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

# The node reads its settings as under systemd: in / and without our variables. The link stands for /etc/henge.
stage=$(mktemp -d /tmp/henge.XXXXXX)
trap 'rm -r "$stage"' EXIT
ln -s "$(realpath -- "$folder")" "$stage/henge"
printed=$(cd / && env -i PATH="$PATH" HOME=/var/lib/henge \
  henge serve --config "$stage/henge/henge.yaml" --print-config) || fail 'nothing was installed.'

# The paths on this machine of the options that match a pattern, one in each line.
paths() {
  printf '%s\n' "$printed" | sed -nE "s/^($1): +(.*[^ ]) +# file .*/\\2/p" | sed -E "s/^\"(.*)\"$/\\1/; s|^$stage|/etc|"
}
named=$(
  paths 'secretFile|users|quotaFile|tlsCert|tlsKey|tlsCa'
  # The unit of etcd links three files into its working directory.
  [ ! -e "$folder/etcd.yaml" ] || tr -d "\"'\r" <"$folder/etcd.yaml" | sed -E 's/ +(#.*)?$//' |
    sed -nE 's/^ *[a-z-]+-file: +//p' |
    sed -E '/^(node.crt|node.key|machines-ca.crt)$/d; s|^[^/]|/var/lib/henge-etcd/&|'
)
secret=$(paths secretFile)

# From here on a name may have spaces.
# shellcheck disable=SC2086
files=$(printf '%s\n' $files)
IFS='
'
for path in $named; do
  file=${path#/etc/henge/}
  if [ "$file" != "$path" ] && [ -f "$folder/$file" ]; then
    printf '%s\n' "$files" | grep -qxF -- "$file" || files=$files$IFS$file
    continue
  fi
  advice="Put it into the machine's folder, and name it as /etc/henge/NAME. Nothing was installed."
  [ -f "$path" ] || fail "the settings name $path, which this machine lacks. $advice"
  case $path in /home/* | /root/* | /tmp/* | /var/tmp/*)
    echo "install.sh: warning: the settings name $path, which ProtectHome or PrivateTmp hides from the unit." >&2 ;;
  esac
done

id henge >/dev/null 2>&1 || useradd --system --user-group --home-dir /var/lib/henge --shell /bin/false henge
install -d -m 755 /etc/henge
stale=
for file in $files; do
  case $file in henge.yaml | henge.service) [ -z "$option" ] || continue ;; esac
  case $file in
    *.service) target=/etc/systemd/system/$file owner=root mode=644 ;;
    ca.crt | node.crt | machines-ca.crt) target=/etc/henge/$file owner=root mode=644 ;;
    *) target=/etc/henge/$file owner=henge mode=600 ;;
  esac
  if ! cmp -s "$folder/$file" "$target"; then
    [ ! -e "$target" ] || cp -p "$target" "$target.old"
    # Both services load new certificates by themselves, and the node new users.
    case $file in
      henge.yaml | henge.service | "${secret#/etc/henge/}") stale="$stale henge" ;;
      etcd.yaml | henge-etcd.service | machines-ca.crt) stale="$stale henge-etcd" ;;
    esac
  fi
  install -D -o "$owner" -m "$mode" "$folder/$file" "$target.new"
  mv "$target.new" "$target"
done
for path in $named; do
  runuser -u henge -- test -r "$path" || echo "install.sh: warning: the user henge cannot read $path." >&2
done
unset IFS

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
