#!/bin/sh
# Usage: prepare-data.sh /var/lib CLUSTER USER
# Creates an agent's directories, sets their owner, protects its files, and records its settings. The systemd units run
# this script as root before each start.
#
# The units of earlier releases kept the data on the root disk, under /var/lib/private, behind a symbolic link. This
# script moves that data to its proper directory, which may be on another disk. An interrupted move is finished at the
# next start. If the data had to be copied, the original is kept as NAME.moved.
set -eu
lib=$1 cluster=$2 user=$3
# `find -execdir` rejects a PATH with relative entries.
PATH=/usr/sbin:/usr/bin:/sbin:/bin

is_empty() { [ -z "$(find "$1" -mindepth 1 -maxdepth 1 ! -name lost+found)" ]; }

# Tests whether $1 can be renamed into the directory $2, by creating a hard link. Across disks, `mv` would copy instead,
# and an interrupted copy would be mistaken for the complete data.
can_rename() {
  probe=$(mktemp "$(dirname "$1")/.probe.XXXXXX")
  if ln "$probe" "$2/${probe##*/}" 2>/dev/null; then rm "$probe" "$2/${probe##*/}"; else rm "$probe" && false; fi
}

# Moves $1, a directory under /var/lib/private, to $2. If $3 is `copy`, $2 may also be an existing empty directory, such
# as a newly mounted disk.
adopt() {
  private=$1 public=$2
  if [ -d "$private" ]; then
    if [ -L "$public" ] && [ "$(readlink -f "$public")" = "$(readlink -f "$private")" ]; then rm "$public"; fi
    if [ ! -e "$public" ] && can_rename "$private" "$(dirname "$public")"; then
      mv -T "$private" "$public"
    elif [ ! -e "$public" ] || [ -e "$public/.moving" ] || { [ "$3" = copy ] && is_empty "$public"; }; then
      echo "copying $private to $public"
      mkdir -p "$public" && { [ -e "$public/.moving" ] || (set -C && : >"$public/.moving"); } && sync -f "$public"
      cp -a --remove-destination "$private/." "$public" && sync -f "$public" || exit 1
      mv -T --backup=numbered "$private" "$private.moved" && sync -f "$private.moved" || exit 1
    fi
  fi
  rm -f "$public/.moving" 2>/dev/null || true # A shared store may deny access to root.
}

umask 022
mkdir -p "$lib/patina"
data=$lib/patina/$cluster store=$lib/patina-checkpoints
adopt "$lib/private/patina/$cluster" "$data" copy
mkdir -p "$data"
# The group needs access to the sockets in the data directory. The files' owner is then corrected, because `patina join`
# writes an enrolled host's keys here as root.
# Only root's own link is followed, and `-execdir` is safe even if a directory is replaced with a link meanwhile.
if [ -z "$(find "$data" -maxdepth 0 -type l ! -user 0)" ]; then
  chmod 750 "$data"
  (cd "$data" && find . -xdev ! -user "$user" -execdir chown -h "$user:" {} +)
fi

# If a router shares a host with a worker, the worker must remain the owner of the store. A mounted store is shared with
# other hosts, so leave its content and its owner unchanged.
if [ "$user" != patina-router ] && ! mountpoint -q "$store"; then
  adopt "$lib/private/patina-checkpoints" "$store" rename
  mkdir -p -m 700 "$store"
  # Also keep the owner of a group-writable setgid directory, because other users rely on its group.
  if [ -z "$(find "$store/" -maxdepth 0 -perm -2070)" ]; then
    [ "$(stat -L -c %U "$store")" = "$user" ] || chown -hR "$user:" "$store/"
  fi
fi

# A file that cannot be repaired, for example on a read-only disk, is reported, but must not keep the agent down.
sh "$(dirname "$0")/protect-files.sh" start "${lib%/var/lib}/etc/patina" "$cluster" "$user" "$lib" || true

if [ "$lib" = /var/lib ] && [ -n "${INVOCATION_ID:-}" ]; then
  sh "$(dirname "$0")/record-settings.sh" "$cluster" "$user" "$INVOCATION_ID" || true
fi
