/**
 * Replaces a cluster's authority and its key for datagrams, in three rounds of machine files. No connection breaks, because every machine
 * trusts the new keys before any machine uses them. The keyring shows how far a rotation has come.
 */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { PatinaClient, useIdentity } from "@patina/api/client";
import { messageOf } from "@patina/base";
import { GLOBAL_CLUSTER, mapLimited } from "@patina/fleet";
import {
  formatKeyring,
  installKey,
  issueCertificate,
  type Keyring,
  newestEpoch,
  parseKeyring,
  removeOldKeys,
  signIdentity,
  useNewestKey,
} from "@patina/security";
import { newKey, newNodeId, systemNow, writePublic, writeSecret } from "@patina/system";
import { createAuthorityDir } from "../tls/authority-dir.js";
import { AUTHORITY_DAYS, validFor } from "../tls/validity.js";
import { apiOf, type FleetDir, type Machine } from "./fleet-dir.js";

/** `trust`: machines accept the new keys. `use`: they use them. `forget`: they refuse the old ones. */
export const ROUNDS = ["trust", "use", "forget"] as const;
export type Round = (typeof ROUNDS)[number];

const TIMEOUT_MS = 5000;

export function nextRound(fleet: FleetDir, cluster: string): Round {
  const ring = keyringOf(fleet, cluster);
  if (newestEpoch(ring) !== ring.primary) return "use";
  return ring.keys.length > 1 ? "forget" : "trust";
}

/** Changes the operator's directory. The machines follow with their next files. */
export async function beginRound(fleet: FleetDir, cluster: string, round: Round): Promise<void> {
  const dir = fleet.authorityDir(cluster);
  const ring = keyringOf(fleet, cluster);
  const save = (next: Keyring): void => writeSecret(join(dir, "keyring.json"), formatKeyring(next));
  if (round === "trust") {
    save(installKey(ring, newKey())); // First: a second replacement after a crash would drop the authority that is in use.
    await createAuthorityDir(dir, { cluster, days: AUTHORITY_DAYS, replace: true });
    writePublic(join(fleet.operator, `${cluster}.ca.crt`), (await fleet.authority(cluster)).trusted);
    return;
  }
  if (round === "forget") writePublic(join(dir, "ca.crt"), (await fleet.authority(cluster)).authority.certificate);
  await fleet.renewOperator(cluster);
  save(round === "use" ? useNewestKey(ring) : removeOldKeys(ring));
}

/** The cluster's own machines, and in rounds that change the trusted authorities also those of the other tier. */
export function machinesIn(round: Round, cluster: string, machines: readonly Machine[]): Machine[] {
  const isOtherTier = (other: string): boolean => (other === GLOBAL_CLUSTER) !== (cluster === GLOBAL_CLUSTER);
  return machines.filter((each) => each.cluster === cluster || (round !== "use" && isOtherTier(each.cluster)));
}

/** Names the machines that have not loaded the files of the round before. They are asked with a certificate of the new authority. */
export async function machinesBehind(fleet: FleetDir, cluster: string, round: Round): Promise<string[]> {
  if (round === "trust") return [];
  const { regions, machines } = fleet.read();
  const { authority } = await fleet.authority(cluster);
  const member = { role: cluster === GLOBAL_CLUSTER ? "global" : "regional", node: newNodeId(), hosts: [] } as const;
  const pair = await issueCertificate(authority, member, validFor(1, systemNow().wallMs), newNodeId());
  const trusted = [GLOBAL_CLUSTER, ...regions].map((name) => fleet.trusted(name)).join("");
  useIdentity({
    authorities: () => trusted,
    authorize: async (url) => signIdentity(pair, new URL(url).hostname, systemNow().wallMs),
  });
  const loaded = `patina_key_epoch{key="${round === "use" ? "newest" : "sealing"}"} ${newestEpoch(keyringOf(fleet, cluster))}\n`;
  const behind = await mapLimited(machinesIn(round === "use" ? "trust" : "use", cluster, machines), async (machine) => {
    try {
      const metrics = await new PatinaClient(apiOf(machine), { timeoutMs: TIMEOUT_MS }).text("/metrics");
      return machine.cluster !== cluster || metrics.includes(loaded) ? [] : [`${machine.name}: has the old files`];
    } catch (thrown) {
      return [`${machine.name}: ${messageOf(thrown)}`];
    }
  });
  return behind.flat();
}

function keyringOf(fleet: FleetDir, cluster: string): Keyring {
  const file = join(fleet.authorityDir(cluster), "keyring.json");
  return parseKeyring(readFileSync(file, "utf8"), file);
}
