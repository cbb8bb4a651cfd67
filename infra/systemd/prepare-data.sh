#!/bin/sh
# prepare-data.sh /var/lib CLUSTER USER: gives an agent its directories. The units run it as root before each start.
#
# Units of earlier releases kept the data below /var/lib/private, on the root disk, behind a symbolic link. This moves it to its
# place, also onto another disk. A move that is interrupted is finished at the next start, and a copied original stays as NAME.moved.
set -eu
lib=$1 cluster=$2 user=$3

is_empty() { [ -z "$(find "$1" -mindepth 1 -maxdepth 1 ! -name lost+found)" ]; }

# `mv` would copy across disks, and an interrupted copy would look like the data. A hard link shows whether it can rename.
can_rename() {
  probe=$(mktemp "$(dirname "$1")/.probe.XXXXXX")
  if ln "$probe" "$2/${probe##*/}" 2>/dev/null; then rm "$probe" "$2/${probe##*/}"; else rm "$probe" && false; fi
}

# $1 below /var/lib/private becomes $2. With `copy` as $3, it also goes into an empty directory, such as a new disk.
adopt() {
  private=$1 public=$2
  if [ -d "$private" ]; then
    if [ -L "$public" ] && [ "$(readlink -f "$public")" = "$(readlink -f "$private")" ]; then rm "$public"; fi
    if [ ! -e "$public" ] && can_rename "$private" "$(dirname "$public")"; then
      mv -T "$private" "$public"
    elif [ ! -e "$public" ] || [ -e "$public/.moving" ] || { [ "$3" = copy ] && is_empty "$public"; }; then
      echo "copying $private to $public"
      mkdir -p "$public" && touch "$public/.moving" && sync -f "$public"
      cp -a "$private/." "$public" && sync -f "$public" || exit 1
      mv -T --backup=numbered "$private" "$private.moved" && sync -f "$private.moved" || exit 1
    fi
  fi
  rm -f "$public/.moving" 2>/dev/null || true # A shared store may refuse root.
}

umask 022
mkdir -p "$lib/patina"
data=$lib/patina/$cluster store=$lib/patina-checkpoints
adopt "$lib/private/patina/$cluster" "$data" copy
mkdir -p "$data"
# The group may reach the sockets in it. `patina join` writes an enrolled host's keys here as root.
chmod 750 "$data"
find "$data/" -xdev ! -user "$user" -exec chown -h "$user:" {} +

# A router on a worker's host must not take the store away from that worker.
[ "$user" != patina-router ] || exit 0

# A mounted store is shared with other hosts, so its content and its owner stay as they are.
if ! mountpoint -q "$store"; then
  adopt "$lib/private/patina-checkpoints" "$store" rename
  mkdir -p -m 750 "$store"
  # So do those of a setgid directory that its group may write to, because other users rely on that group.
  if [ -z "$(find "$store/" -maxdepth 0 -perm -2070)" ]; then
    [ "$(stat -L -c %U "$store")" = "$user" ] || chown -hR "$user:" "$store/"
  fi
fi
