/** Records a fleet of the first release, which has no `patina fleet`, no access control and no TLS for its API. */
import { cpSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import {
  agentCommand,
  CHECKOUT,
  type Fleet,
  outputOf,
  record,
  runPatina,
  startForRecording,
  withSettings,
} from "@patina/testkit";
import { httpOf, startOverHttp } from "../testing/fleets.ts";
import { idsOf, put, remove, untilForgotten } from "../testing/replicas.ts";
import { archiveOf, type Facts } from "./facts.ts";
import { copyUnits, NOTE_ROWS, NOTES, NOTES_QUERY, rowsAt } from "./usual-fleet.ts";

export async function recordFirstFleet(commit: string, release: string): Promise<void> {
  // The kit needs a fleet directory, which no agent here uses.
  const fleet = await startForRecording(CHECKOUT, { hosts: { iad: 0 } });
  const patina = async (...args: readonly string[]): Promise<string> => {
    const env = { ...fleet.env, PATINA_ADDR: undefined, PATINA_FLEET: join(fleet.dir, "fleet.json") };
    return outputOf(runPatina(args, env, release));
  };
  for (const cluster of ["global", "iad", "iad"]) fleet.blankHost(cluster);
  await installByHand(fleet, patina);
  await Promise.all(
    fleet.hosts().map(async (host) => startOverHttp(host, agentCommand(host.role, host.config, release))),
  );

  const first = fleet.host("iad-1");
  await put(first, [...idsOf("m", 20), "forgotten", "deleted"]);
  await put(fleet.host("iad-2"), idsOf("n", 5));
  await remove(first, ["forgotten"]);
  await patina("verify", "--all", "--within", "60");
  await fleet.skip({ hours: 3 });
  await untilForgotten(fleet.workers);
  const file = join(fleet.dir, "schema.sql");
  writeFileSync(file, `${(await first.client.request<{ sql: string }>("/v1/schema")).sql}\n${NOTES}`);
  await patina("schema", "apply", file, "--region", "iad");
  await first.client.transact([NOTE_ROWS]);
  await remove(first, ["deleted"]);
  await patina("verify", "--all", "--within", "60");
  await patina("checkpoint", "create", "--global");
  const { id } = await first.client.request<{ id: string }>("/v1/checkpoints", { method: "POST" });
  copyUnits(fleet, release);
  await record(fleet, archiveOf(commit), {
    rows: { iad: await rowsAt(first, NOTES_QUERY) },
    checkpoint: id,
  } satisfies Facts);
}

async function installByHand(fleet: Fleet, patina: (...args: string[]) => Promise<string>): Promise<void> {
  const at = (path: string): string => join(fleet.dir, path);
  for (const cluster of fleet.clusters) await patina("tls", "ca", at(cluster), "--cluster", cluster);
  cpSync(at("iad/ca.crt"), at("trusted-by-global/iad.crt"));
  for (const host of fleet.hosts()) {
    const { cluster, role, tlsDir } = host;
    await patina("tls", "issue", "--ca", at(cluster), "--role", role, "--out", tlsDir);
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
  const listed = (cluster: string) => fleet.hosts(cluster).map((host) => ({ name: host.name, api: httpOf(host) }));
  const file = { checkpoints: fleet.checkpoints, regions: { iad: listed("iad") }, global: listed("global") };
  writeFileSync(at("fleet.json"), JSON.stringify(file));
}
