/**
 * Rotates a cluster's CA and its gossip encryption key, for `patina fleet rotate`. No connection may break, so every
 * host must trust the new keys before any host uses them. That takes three rounds:
 *
 *   trust     hosts accept the new keys     the keyring has keys 1 and 2, and uses 1
 *   use       hosts use the new keys        the keyring has keys 1 and 2, and uses 2
 *   forget    hosts reject the old keys     the keyring has only key 2
 *
 * Each round changes the keys in the operator's fleet directory. The hosts then install new join bundles, the files
 * that carry their keys. Workers and routers authenticate each other, so a region's new CA must also reach the routers,
 * and the routers' new CA must reach all workers. Those hosts are called the "other tier" below.
 */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { PatinaClient, useIdentity } from "@patina/api/client";
import { asAppError, isUpFor, messageOf } from "@patina/base";
import { API } from "@patina/contract";
import { GLOBAL_CLUSTER, mapLimited } from "@patina/operator";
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
import { z } from "zod";
import { createAuthorityDir, signersAuthorityIn, stopTrustingReplacedCas } from "../tls/authority-dir.ts";
import { AUTHORITY_DAYS, validFor } from "../tls/validity.ts";
import type { FleetDir } from "./fleet-dir.ts";
import { type FleetHost, apiOf } from "./fleet-plan.ts";

export const ROUNDS = ["trust", "use", "forget"] as const;
export type Round = (typeof ROUNDS)[number];

const TIMEOUT_MS = 5000;
/** The maximum number of hosts in one region that are asked for its members. */
const ASKED_MAX = 20;

const membersDocument = z.object({
  members: z.array(z.object({ state: z.string(), meta: z.object({ api: z.string() }) })),
});

export function nextRotationRound(fleet: FleetDir, cluster: string): Round {
  const ring = keyringOf(fleet, cluster);
  // The keyring is the only record of progress. A key's number is its "epoch", and `primary` is the number in use.
  if (newestEpoch(ring) !== ring.primary) return "use";
  return ring.keys.length > 1 ? "forget" : "trust";
}

/** Applies a round to the fleet directory. The hosts change only when they install their next join bundles. */
export async function beginRound(fleet: FleetDir, cluster: string, round: Round): Promise<void> {
  const dir = fleet.authorityDir(cluster);
  const ring = keyringOf(fleet, cluster);
  if (round === "trust") {
    const rotatedKeyring = formatKeyring(installKey(ring, newKey()));
    await createAuthorityDir(dir, { cluster, days: AUTHORITY_DAYS, replace: true, rotatedKeyring });
    // The operator must trust the new CA as well.
    writePublic(join(fleet.operator, `${cluster}.ca.crt`), (await fleet.openCa(cluster)).trusted);
    return;
  }
  if (round === "forget") await stopTrustingReplacedCas(dir);
  await fleet.renewOperatorCertificate(cluster);
  writeSecret(join(dir, "keyring.json"), formatKeyring(round === "use" ? useNewestKey(ring) : removeOldKeys(ring)));
}

/**
 * Returns the hosts that need a new bundle in this round: the cluster's own, and also the other tier's if the trusted
 * CAs change.
 */
export function hostsInRound(round: Round, cluster: string, hosts: readonly FleetHost[]): FleetHost[] {
  return hosts.filter((host) => isInRound(round, cluster, host.cluster));
}

function isInRound(round: Round, rotated: string, cluster: string): boolean {
  const isOtherTier = (rotated === GLOBAL_CLUSTER) !== (cluster === GLOBAL_CLUSTER);
  const changesTrustedCas = round === "trust" || round === "forget";
  return cluster === rotated || (changesTrustedCas && isOtherTier);
}

/**
 * Describes the hosts that have not loaded the previous round's bundles. The requests use a certificate from the new
 * CA, which also tests that each host trusts it. Before the first round, it describes the enrolled hosts that have no
 * signer, because none can be added between the first two rounds.
 */
export async function hostsBehind(fleet: FleetDir, cluster: string, round: Round): Promise<string[]> {
  const { regions, machines } = fleet.read();
  const trusted = [GLOBAL_CLUSTER, ...regions].map((name) => fleet.trustedCaPem(name)).join("");
  const authorize = await createAuthorizer(fleet, cluster);
  useIdentity({ authorities: () => trusted, authorize }); // This applies to every `PatinaClient` in the process.
  const regionsIn = (which: Round): string[] => regions.filter((region) => isInRound(which, cluster, region));
  if (round === "trust") {
    const lacksSigner = (region: string): boolean =>
      !machines.some((it) => it.cluster === region && it.signer === true);
    const stranded = await enrolledHosts(fleet, regionsIn(round).filter(lacksSigner));
    return [...stranded.problems, ...stranded.hosts.map((host) => `${host.name}: ${host.cluster} has no signer`)];
  }
  // Before `use`, each host must have the new gossip key. Before `forget`, it must be encrypting ("sealing") with it.
  const keyLabel = round === "use" ? "newest" : "sealing";
  const expectedMetric = `patina_key_epoch{key="${keyLabel}"} ${newestEpoch(keyringOf(fleet, cluster))}\n`;
  const previousRound = round === "use" ? "trust" : "use";
  const listed = hostsInRound(previousRound, cluster, machines);
  const { hosts, problems } = await enrolledHosts(fleet, regionsIn(previousRound));
  const reasons = await mapLimited([...listed, ...hosts], async (host) => whyBehind(host, cluster, expectedMetric));
  return [...problems, ...reasons.filter((reason) => reason !== undefined)];
}

/** Returns undefined if the host is up to date. A host of the other tier only has to trust the new CA. */
async function whyBehind(host: FleetHost, rotatedCluster: string, expectedMetric: string): Promise<string | undefined> {
  const isOtherTier = host.cluster !== rotatedCluster;
  try {
    const metrics = await new PatinaClient(apiOf(host), { timeoutMs: TIMEOUT_MS }).text("/metrics");
    if (isOtherTier || metrics.includes(expectedMetric)) return undefined;
    return `${host.name}: has the old files`;
  } catch (thrown) {
    // This certificate may not read the other tier's metrics. `right-missing` means "authenticated, but not permitted",
    // which proves that the host trusts the new CA.
    if (isOtherTier && asAppError(thrown).code === "right-missing") return undefined;
    return `${host.name}: ${messageOf(thrown)}`;
  }
}

/** Returns a function that signs requests with a temporary member certificate from the cluster's newest CA. */
async function createAuthorizer(fleet: FleetDir, cluster: string): Promise<(url: string) => Promise<string>> {
  const { authority } = await fleet.openCa(cluster);
  const member = { role: cluster === GLOBAL_CLUSTER ? "global" : "regional", node: newNodeId(), hosts: [] } as const;
  // The certificate is valid for one day, and a random node id serves as its serial number.
  const pair = await issueCertificate(authority, member, validFor(1, systemNow().wallMs), newNodeId());
  return async (url) => signIdentity(pair, new URL(url).hostname, systemNow().wallMs);
}

/**
 * Finds the running hosts that joined with a token ("enrolled"), which the fleet directory does not list. They are
 * taken from the listed hosts' member lists, in each region that has ever had a signer.
 */
async function enrolledHosts(
  fleet: FleetDir,
  regions: readonly string[],
): Promise<{ hosts: FleetHost[]; problems: string[] }> {
  const { machines } = fleet.read();
  const listedAddresses = new Set(machines.map((listed) => new URL(apiOf(listed)).host));
  const hosts = new Map<string, FleetHost>();
  const problems = await mapLimited(regions, async (cluster) => {
    if ((await signersAuthorityIn(fleet.authorityDir(cluster))) === undefined) return [];
    const authorize = await createAuthorizer(fleet, cluster);
    const apis = machines.filter((it) => it.cluster === cluster).map(apiOf);
    const failures = await mapLimited(apis.slice(0, ASKED_MAX), async (api) => {
      try {
        const client = new PatinaClient(api, { timeoutMs: TIMEOUT_MS, sign: async () => authorize(api) });
        for (const { state, meta } of membersDocument.parse(await client.call(API.listMembers)).members) {
          const { host, hostname } = new URL(meta.api);
          if (!isUpFor("presence", state) || listedAddresses.has(host)) continue;
          hosts.set(host, { cluster, name: `${hostname} (enrolled)`, address: hostname, api: meta.api });
        }
        return undefined;
      } catch (thrown) {
        return messageOf(thrown);
      }
    });
    if (failures.includes(undefined)) return [];
    return [`any enrolled hosts of ${cluster}: ${failures[0] ?? "the fleet directory lists no host to ask for them"}`];
  });
  return { hosts: [...hosts.values()], problems: problems.flat() };
}

function keyringOf(fleet: FleetDir, cluster: string): Keyring {
  const file = join(fleet.authorityDir(cluster), "keyring.json");
  return parseKeyring(readFileSync(file, "utf8"), file);
}
