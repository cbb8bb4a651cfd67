/** Installs and upgrades the archive as the manual prints it, on a host that boots systemd and has neither Node nor the checkout. */
import assert from "node:assert/strict";
import { basename } from "node:path";
import { manualBlocks, SystemdHosts, until } from "@patina/testkit";
import { say } from "./run.mjs";

const WITHIN_MS = 120_000;
const FLEET = "--fleet patina-fleet --region iad";
const ENDPOINTS = "curl --silent --unix-socket /var/lib/patina/iad/api.sock http://localhost/v1/apps/web/endpoints";
/** Only an S3 store loads these libraries, so an agent's start would not show that one of their files is missing. */
const LOAD_S3 = `cd /opt/patina && ./node -e 'require("@aws-sdk/client-s3")'`;

export async function tryArchive(archive) {
  const [install, upgrade] = manualBlocks("operate/install#Packages", "sh").map((block) =>
    block.replaceAll("patina-VERSION-linux-x64.tar.gz", basename(archive)),
  );
  const hosts = await SystemdHosts.start(["iad-1"], { isBare: true });
  const host = hosts.host("iad-1");
  const untilServing = async () => {
    await until(
      "the service is listed",
      async () => (await host.attempt(ENDPOINTS)).stdout.includes('"passing"'),
      WITHIN_MS,
    );
    assert.match(await host.run(`patina query ${FLEET} "SELECT id FROM machines"`), /kept/);
  };
  try {
    assert.equal((await host.attempt("command -v node patina")).stdout, "");
    await host.run(`apt-get install -y libatomic1\ncp ${hosts.share(archive)} .\n${install}`);
    await host.run(String.raw`mkdir /srv/services && printf 'name = "web"\nport = 8080\n' >/srv/services/web.toml
      mkdir /var/lib/patina-checkpoints
      patina fleet init --region iad --standalone --checkpoints file:///var/lib/patina-checkpoints
      patina fleet add iad-1 --region iad --address ${host.address}
      patina join iad-1.machine --register '--services /srv/services'
      patina exec ${FLEET} "INSERT INTO machines (id, app) VALUES ('kept', 'hello')"
      patina checkpoint create ${FLEET}
      systemctl reload patina-regional@iad
      ${LOAD_S3}`);
    await untilServing();
    await host.run(upgrade);
    await untilServing();
    await host.reboot();
    await untilServing();
    assert.match(await host.run("journalctl --identifier patina-drain"), /is drained for its shutdown/);
    const size = Number.parseInt(await host.run("du -sm /opt/patina"), 10);
    say(`ok   ${archive}: ${size} MiB installed; a host without Node joins, upgrades and reboots`);
  } finally {
    await hosts.stop();
  }
}
