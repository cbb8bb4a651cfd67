/** Six agents of the release b09532c are upgraded with their certificates and configuration, and then enforce access under requests. */
import { cpSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { PatinaClient } from "@patina/api/client";
import {
  agentCommand,
  buildRelease,
  CHECKOUT,
  type Fleet,
  type Host,
  needsRelease,
  outputOf,
  runPatina,
  withSettings,
} from "@patina/testkit";
import { expect, onTestFinished, test } from "vitest";
import { httpOf, startOverHttp, startQuietFleet } from "../testing/fleets.ts";
import { WITHIN_MS } from "../testing/replicas.ts";
import { HELLO, Rolling } from "../testing/rolling.ts";

let fleet: Fleet;

const at = (path: string): string => join(fleet.dir, path);

async function patina(release: string, ...args: readonly string[]): Promise<string> {
  return (await outputOf(runPatina(args, { PATINA_FLEET: at("fleet.json") }, release))).trim();
}

/** That release has no `patina fleet`. */
async function installByHand(release: string): Promise<void> {
  for (const cluster of fleet.clusters) await patina(release, "tls", "ca", at(cluster), "--cluster", cluster);
  cpSync(at("iad/ca.crt"), at("trusted-by-global/iad.crt"));
  cpSync(at("global/ca.crt"), at("trusted-by-iad/global.crt"));
  for (const host of fleet.hosts()) {
    const { cluster, role, tlsDir } = host;
    await patina(release, "tls", "issue", "--ca", at(cluster), "--role", role, "--out", tlsDir);
    const config = withSettings("", {
      node_dir: host.nodeDir,
      "cluster.name": cluster,
      "gossip.address": host.gossip.replace(host.address, host.ip),
      "gossip.seeds": fleet.hosts(cluster).map(({ gossip, address, ip }) => gossip.replace(address, ip)),
      "gossip.keyring": `${tlsDir}/keyring.json`,
      "gossip.tls": { ca: `${tlsDir}/ca.crt`, cert: `${tlsDir}/member.crt`, key: `${tlsDir}/member.key` },
      "api.address": new URL(httpOf(host)).host,
      "checkpoint.store": fleet.checkpoints,
      ...(role === "global"
        ? { "borders.authorities": at("trusted-by-global") }
        : { worker: host.name, "global.apis": fleet.hosts("global").map(httpOf) }),
    });
    writeFileSync(host.config, config);
    rmSync(join(host.etc, `${cluster}.local.toml`));
  }
  const [iad, global] = fleet.clusters.map((it) =>
    fleet.hosts(it).map((host) => ({ name: host.name, api: httpOf(host) })),
  );
  writeFileSync(at("fleet.json"), JSON.stringify({ checkpoints: fleet.checkpoints, regions: { iad }, global }));
}

function restartAs(release: string, access?: string): (host: Host) => Promise<void> {
  return async (host) => {
    await host.stop();
    host.configure({ "api.access": access, "api.authorities": access && at(`trusted-by-${host.cluster}`) });
    await startOverHttp(host, agentCommand(host.role, host.config, release));
  };
}

/** Agents of the first release cannot replicate with today's, so all of them stop before any starts. */
async function switchAllTo(release: string): Promise<void> {
  await Promise.all(fleet.hosts().map(async (host) => host.stop()));
  await Promise.all(fleet.hosts().map(restartAs(release)));
}

async function expectWritten({ written }: Rolling): Promise<void> {
  for (const host of fleet.workers) {
    const ids = async () =>
      (await new PatinaClient(httpOf(host)).query("SELECT id FROM machines ORDER BY id")).rows.flat();
    await expect.poll(ids, { timeout: WITHIN_MS }).toEqual(["m-1", ...written].sort());
  }
}

test(
  "no request fails and no write is lost, and today's agents restore the first release's checkpoint",
  { ...needsRelease("b09532c"), timeout: 900_000 },
  async () => {
    const first = buildRelease("b09532c");
    fleet = await startQuietFleet({ iad: 0 });
    onTestFinished(async () => fleet.stop());
    const hosts = [1, 2, 3].flatMap(() => [fleet.blankHost("iad"), fleet.blankHost("global")]);
    await installByHand(first);
    await Promise.all(hosts.map(restartAs(first)));
    await patina(first, "exec", "--region", "iad", HELLO);
    await patina(first, "verify", "--all", "--within", "60");

    const tokens = new Map<string, string>();
    const rolling = new Rolling(hosts, async (host, path, init) => {
      const token = tokens.get(host.cluster);
      return fetch(httpOf(host) + path, {
        ...init,
        headers: token === undefined ? {} : { authorization: `Bearer ${token}` },
      });
    });
    await switchAllTo(CHECKOUT);
    await patina(first, "verify", "--all", "--within", "60");
    await patina(first, "apps", "resolve", "hello");
    for (const { cluster, tlsDir, ip } of hosts)
      await patina(CHECKOUT, "tls", "issue", "--ca", at(cluster), "--out", tlsDir, "--renew", "--host", ip);
    await rolling.roll(restartAs(CHECKOUT, "report"));
    tokens.set("iad", await patina(CHECKOUT, "token", "create", "--region", "iad", "--right", "write"));
    tokens.set("global", await patina(CHECKOUT, "token", "create", "--global", "--right", "read"));
    await rolling.roll(restartAs(CHECKOUT, "enforce"));
    for (const host of hosts) expect((await fetch(`${httpOf(host)}/v1/members`)).status).toBe(401);
    await rolling.roll(restartAs(CHECKOUT));
    await switchAllTo(first);
    await expectWritten(rolling);
    await patina(first, "verify", "--all", "--within", "60");

    await patina(first, "checkpoint", "create", "--region", "iad");
    await fleet.loseDisks("iad");
    await patina(CHECKOUT, "region", "restore", "iad", "--from", "latest");
    await Promise.all(fleet.workers.map(restartAs(CHECKOUT)));
    await expectWritten(rolling);
  },
);
