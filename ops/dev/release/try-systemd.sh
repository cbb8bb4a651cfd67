#!/usr/bin/env bash
# Runs in a virtual Debian machine without a network, once in each of two boots. /var/lib/patina and /mnt/store are disks of their own.
set -euxo pipefail
cd /root
export HOME=/root
unit=patina-regional@iad
on_disk() { [[ $(findmnt -no SOURCE --target "$(readlink -f "$1")") == "$2" ]]; }
# The command's timeouts are too short for an emulated processor, so the agent's socket is asked directly.
ask() { curl --silent --show-error --fail-with-body --unix-socket /var/lib/patina/iad/api.sock --json "$2" "http://localhost/v1/$1"; }
has_row() { ask queries '"SELECT id FROM machines"' | grep kept; }
has_checkpoint() { [[ -n $(find /mnt/store -user patina -path '*g000001*' -type f) ]]; }
eventually() { for _ in $(seq 120); do "$@" && return; sleep 5; done; false; }
trap 'status=$?; [[ $status == 0 ]] || { journalctl --no-pager -n 60 -u "patina-*"; echo FAILED; }; systemctl --no-block reboot' EXIT

first_boot() {
  dpkg --install /patina.deb
  patina fleet init --region iad --checkpoints file:///mnt/store
  chown patina /mnt/store
  patina fleet add one --region iad --address 127.0.0.1

  # The unit of 0.1.0 puts the data on the root disk.
  patina join one.machine --no-start
  printf '[query]\ndeadline_ms = 300000\n' >/etc/patina/iad.local.toml
  chgrp -R patina /etc/patina && chmod -R g+rX /etc/patina
  sed 's|/usr/bin/node|/usr/lib/patina/current/node|; s|/opt/patina|/usr/lib/patina/current|' /released.service >/etc/systemd/system/patina-regional@.service
  sed -i '/^DynamicUser/a ReadWritePaths=/mnt/store' /etc/systemd/system/patina-regional@.service # It needed this by hand.
  systemctl daemon-reload && systemctl start $unit
  eventually ask transactions '[["INSERT OR REPLACE INTO machines (id, app) VALUES (?, ?)", ["kept", "hello"]]]'
  on_disk /var/lib/patina/iad/node/state.db /dev/vda

  # Today's unit moves it, and its start ends with an agent that answers.
  rm /etc/systemd/system/patina-regional@.service
  patina join one.machine
  systemctl restart $unit
  has_row
  on_disk /var/lib/patina/iad/node/state.db /dev/vdb
  [[ -e /var/lib/private/patina/iad.moved/node/state.db ]]
  eventually has_checkpoint

  # A program in the agent's group reaches its socket, and no other user does.
  local ready=(curl --silent --fail --unix-socket /var/lib/patina/iad/api.sock http://localhost/readyz)
  setpriv --reuid nobody --regid nogroup --groups patina "${ready[@]}"
  if setpriv --reuid nobody --regid nogroup --clear-groups "${ready[@]}"; then false; fi

  echo 'nonsense = true' >>/etc/patina/iad.local.toml
  if systemctl restart $unit; then false; fi
  sed -i /nonsense/d /etc/patina/iad.local.toml
  systemctl restart $unit

  # Node as nvm installs it, below a home directory that the agent's user cannot enter.
  mkdir -p /root/.nvm && cp -al /usr/lib/patina/package /root/.nvm/patina
  dpkg --remove patina
  /root/.nvm/patina/node /root/.nvm/patina/ops/cli/bin/patina.js join one.machine
  systemctl is-active $unit
  rm /etc/systemd/system/patina-*.service
  dpkg --install /patina.deb
  patina join one.machine
  touch /root/booted
  echo PASSED first
}

second_boot() {
  systemctl start $unit # Waits for the start that the boot has begun.
  systemctl is-enabled $unit
  has_row
  on_disk /var/lib/patina/iad/node/state.db /dev/vdb
  echo PASSED second
}

if [[ -e /root/booted ]]; then second_boot; else first_boot; fi
