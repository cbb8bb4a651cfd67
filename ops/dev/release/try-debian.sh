#!/usr/bin/env bash
# Runs in a bare Debian system with a network of its own: installs /1.deb, upgrades to /2.deb under a running agent, and removes it.
set -euxo pipefail
eventually() { for _ in $(seq 120); do "$@" && return; sleep 0.5; done; false; }
releases() { ls /usr/lib/patina/releases | wc -l; }
start() {
  setpriv --reuid patina --regid patina --clear-groups $(sed -n 's/^ExecStart=//p' /lib/systemd/system/patina-regional@.service | sed s/%i/iad/) &
  agent=$!
  eventually patina status
}

dpkg --install /1.deb
[[ -d /etc/patina && -z $(dpkg --verify patina) ]]
[[ $(find /usr/lib/patina/package -name '*.node' ! -name LICENSE.node | wc -l) == 1 ]]
cd /root
patina fleet init --region iad
patina fleet add one --region iad --address 127.0.0.1
patina join one.machine --no-start
# systemd does not run in a chroot, so these two lines do its part.
chgrp -R patina /etc/patina && chmod -R g+rX /etc/patina
sh /usr/lib/patina/current/infra/systemd/prepare-data.sh /var/lib iad patina
export PATINA_IDENTITY=/root/patina-fleet/operator PATINA_ADDR=https://127.0.0.1:8080
start
patina exec --region iad "INSERT INTO machines (id, app) VALUES ('kept', 'hello')"

# The second package has other file names. The agent loads the code for queries only now.
dpkg --install /2.deb
[[ $(releases) == 2 ]]
patina query --region iad "SELECT id FROM machines" | grep kept
kill $agent && wait $agent
start
patina query --region iad "SELECT id FROM machines" | grep kept
kill $agent && wait $agent
dpkg --install /2.deb
[[ $(releases) == 1 ]]

dpkg --remove patina
[[ ! -e /usr/lib/patina && ! -e /usr/bin/patina && -e /etc/patina/iad.toml ]]
dpkg --purge patina
[[ ! -e /etc/patina && -e /var/lib/patina/iad/node/state.db ]]
