#!/bin/sh
# Usage: protect-files.sh repair|start|join|join-shared /etc/patina CLUSTER USER [/var/lib]
# Applications join the group of an agent's user to reach its socket. This script takes the secrets from that group:
# each secret goes to the user alone, and the group can change no file. Run it as root. The agent may be running,
# because it never loses access to a file.
#
#   repair        changes only what is too open. It runs when the Debian package is upgraded.
#   start         also closes the environment files, which systemd reads as root. The units run it before each start.
#   join          also lets the agent read the files that `patina join` has written as root.
#   join-shared   also hides the configuration from the other agent on a host with a worker and a router.
#
# A file that cannot be protected is reported, and the script continues with the others.
set -u
task=$1 etc=$2 cluster=$3 user=$4 lib=${5:-}
export LC_ALL=C PATH=/usr/sbin:/usr/bin:/sbin:/bin
uid=$(id -u "$user") && gid=$(id -g "$user") && group=$(id -gn "$user") && cd / || exit 1

# Matches a PEM key, a gossip or checkpoint key, a `token` setting, S3 credentials, or a URL with a password.
SECRET='PRIVATE KEY-----|"keys" *:|^[^#]*(\btoken["'\'']?\s*=|secret_access_key|://[^ /:@]*:[^ /@]+@)'

# Wherever the agent's user could have placed a link, commands run as that user, so that the link gains it nothing.
as_agent() {
  if [ "$(id -u)" = "$uid" ]; then "$@"; else setpriv --reuid "$uid" --regid "$gid" --init-groups "$@"; fi
}

# Tests that no agent or application can redirect the path $1. `namei` lists each directory and link on the way, and
# finally the entry itself. In a sticky directory, only an entry's owner can replace it.
is_fixed() {
  steps=$(namei -l "$1") || return 1
  steps=$(printf '%s\n' "$steps" | sed '1d;$d')
  owned_by_agent="^\S+ +($user|patina|patina-router) "
  writable_by_group="^d.{4}w.{3}[^tT] +\S+ +($group|patina|patina-router) "
  writable_by_all='^d.{7}w[^tT]'
  ! printf '%s\n' "$steps" | grep -Eq "$owned_by_agent|$writable_by_group|$writable_by_all" &&
    ! printf '%s\n' "$steps" | grep '^l' | grep -Evq '^\S+ +root '
}

# Gives the path $1 the mode $2, and the owner or group $3 if there is one.
set_access() {
  if is_fixed "$1"; then
    { [ -z "$3" ] || chown "$3" "$1"; } && chmod "$2" "$1"
  else
    # The agent controls a directory on the way, and could replace the entry anyway, so it becomes the owner.
    (cd -P "${1%/*}" && [ "$(pwd -P)" = "${1%/*}" ] &&
      find "./${1##*/}" -maxdepth 0 -user 0 \( -type d -o -type f -links 1 \) -exec chown -h "$uid:$gid" {} +) &&
      as_agent chmod "$2" "$1"
  fi && return
  echo "patina: cannot protect $1. See ops/guide/operate/security.md#file-permissions" >&2
  return 1
}

# Tests the path $1 against the remaining arguments, which are conditions of `find`.
matches() (
  path=$1 && shift
  [ -n "$(find -H "$path" -maxdepth 0 \( "$@" \))" ]
)

# A script is the operator's, even if it mentions a token. The agent must not come to own what root may run.
has_secret() { ! head -c 2 "$1" | grep -q '#!' && [ "${1%.sh}" = "$1" ] && grep -Eqs "$SECRET" "$1"; }

has_worker() { ls "$etc" | grep -v '^global\.' | grep -q '^[^.]*\.toml$'; }

# Tests whether the name $1, which is relative to $etc, belongs to this agent rather than to the host's other agent.
is_ours() {
  case $1 in
    . | tls) [ "$cluster" != global ] || [ "$task" != join-shared ] || ! has_worker ;;
    global.* | tls/global | tls/global/* | tls/regions | tls/regions/*) [ "$cluster" = global ] ;;
    tls/* | *.toml* | *.env) [ "$cluster" != global ] || ! has_worker ;;
    # On a shared host, only its group says whose file this is.
    *) [ ! -e "$etc/global.toml" ] || ! has_worker || matches "$etc/$1" -group "$gid" ;;
  esac
}

# Protects the entry at the path $1, whose name relative to $etc is $2.
protect() {
  is_granted=false
  case $task:$2 in join*:. | join*:tls | join*:tls/* | join*:*.toml) is_granted=true ;; esac
  if [ "${2%.env}" != "$2" ]; then
    matches "$1" -perm /077 || return 0
    # Another supervisor may read the file as the agent's user. That user must not own it, in case root reads it too.
    if [ "$task" = repair ]; then
      echo "patina: $1 is open to other users. See ops/guide/operate/security.md#file-permissions" >&2
    else
      set_access "$1" go= "" && echo "patina: only its owner can now read $1"
    fi
  elif [ -f "$1" ] && { [ "${2%/fleet.json}" != "$2" ] || has_secret "$1"; }; then
    $is_granted || matches "$1" -perm /006 -o -group "$gid" -perm /060 || return 0
    # An agent that owns a key already may also be the one that renews it.
    if matches "$1" -user "$uid"; then mode=go=; else mode=400; fi
    set_access "$1" "$mode" "$uid:$gid" && echo "patina: only the user $user can now read $1"
  elif $is_granted; then
    mode=g+rX,go-w
    # The two common directories have the worker's group, so the router needs `o+x` to enter them.
    case $task:$2 in join-shared:. | join-shared:tls) mode=$mode,o+x ;; join-shared:*.toml) mode=$mode,o= ;; esac
    set_access "$1" "$mode" ":$gid"
  elif matches "$1" -perm -002 -o -group "$gid" -perm -020; then
    set_access "$1" go-w ""
  fi
}

# Visits the files in $etc, and everything below $etc/tls. Other directories, such as the registrar's service
# definitions, are the operator's to share. A directory comes before its entries, which are then safe to change.
visit() (
  path=$1 name=$2
  if [ -L "$path" ]; then
    is_fixed "$path" || { echo "patina: skipped the link $path, which is not controlled by root" >&2 && exit; }
    path=$(readlink -e "$path") || exit 0
  fi
  [ -f "$path" ] || [ -d "$path" ] || exit 0
  # The limit on the depth ends a loop of links.
  case $name in */*/*/*/*/*) exit ;; . | tls | tls/*) ;; *) [ -f "$path" ] || exit 0 ;; esac
  ! is_ours "$name" || protect "$path" "$name"
  for entry in "$path"/* "$path"/.[!.]*; do
    below=$name/${entry##*/}
    [ ! -e "$entry" ] || visit "$entry" "${below#./}"
  done
)

[ ! -d "$etc" ] || visit "$(readlink -e "$etc")" .
[ -n "$lib" ] || exit 0

# The units' umask keeps new files private, but another supervisor may have left open ones. Directories stay open to the
# group, because any of them may hold a socket, and applications may need the certificates. An operator may also have
# chosen to let the group read the database or the checkpoints, which hold no keys.
data=$lib/patina/$cluster store=$lib/patina-checkpoints
[ ! -d "$data" ] || as_agent find "$data/" -xdev -ignore_readdir_race -name lost+found -prune -o -user "$uid" \( \
  -type f ! -name '*.crt' ! -name 'state.db*' -perm /077 -exec chmod go= {} + -o \
  \( -type f -o -type d \) -perm /022 -exec chmod go-w {} + \)

# A store that is mounted, or shared through its group or an ACL, has other users who must keep their access.
if [ -d "$store" ] && ! mountpoint -q "$store" && ! ls -ldH "$store" | grep -q '^\S*+'; then
  ! matches "$store" -user "$uid" -group "$gid" ! -perm -2070 -perm /077 ||
    as_agent find "$store/" -xdev -ignore_readdir_race -user "$uid" ! -type l -perm /022 -exec chmod go-w {} +
fi
