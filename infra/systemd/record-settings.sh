#!/bin/sh
# Usage: record-settings.sh CLUSTER USER INVOCATION
# Copies the settings with which an agent starts to /run/patina-settings/CLUSTER/INVOCATION, so that `patina join` and a
# reload can tell what has changed since. INVOCATION is systemd's id for this run of the unit. Run the script as root.
set -eu
cluster=$1 user=$2 invocation=$3
PATH=/usr/sbin:/usr/bin:/sbin:/bin
dir=/run/patina-settings/$cluster
if [ "$cluster" = global ]; then unit=patina-global; else unit=patina-regional@$cluster; fi

umask 022
rm -rf "$dir"
mkdir -p "$dir/partial"
umask 077
for file in "/etc/patina/$cluster.env" "/etc/systemd/system/$unit.service.d/patina-paths.conf"; do
  [ ! -f "$file" ] || cat "$file" >"$dir/partial/${file##*/}"
done
# A reload reads these copies as the agent's user. That user also reads the originals, so a link gains it nothing.
for name in "$cluster.toml" "$cluster.local.toml"; do
  [ -f "/etc/patina/$name" ] || continue
  setpriv --reuid "$user" --regid "$(id -g "$user")" --init-groups cat "/etc/patina/$name" >"$dir/partial/$name"
  chown "$user" "$dir/partial/$name"
done
mv -T "$dir/partial" "$dir/$invocation"
