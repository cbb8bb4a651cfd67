/**
 * Checks an agent's network surroundings before it starts: whether it can listen on its addresses, whether its seeds
 * respond, and whether it can use the checkpoint store that the whole cluster shares. `check-agent.ts` calls these
 * functions, and collects the problems and notes that they return.
 */
import { existsSync } from "node:fs";
import { createServer } from "node:net";
import { fileURLToPath } from "node:url";
import { PatinaClient } from "@patina/api/client";
import { AppError } from "@patina/base";
import {
  type Claimant,
  foreignStore,
  ignoredProxy,
  manifestKey,
  type ObjectStore,
  checkOwnership,
} from "@patina/checkpoint";
import { API } from "@patina/contract";
import type { DaemonConfig } from "@patina/daemon";
import { openStore, type Patience, storeLocationOf } from "@patina/backup";
import { addressesOfName, isLoopback, listenError, parseAddress, whyUnreachable } from "@patina/system";
import { checkDirectoryStore, type AccessTest } from "./directory-store.js";
import { type Finding, note, problem } from "../finding.js";

const PEER_TIMEOUT_MS = 3000;

/** Tries to listen on an address. A port that is in use is only a note, because the agent may already be running. */
export async function checkAddress(key: string, address: string): Promise<readonly Finding[]> {
  const { host, port } = parseAddress(address);
  const server = createServer();
  const thrown = await new Promise<NodeJS.ErrnoException | undefined>((resolve) => {
    server.once("error", resolve).once("listening", () => resolve(undefined));
    server.listen(port, host);
  });
  server.close();
  if (thrown === undefined) return [];
  if (thrown.code === "EADDRINUSE")
    return [note("addresses", `${key}: ${address} is in use by the agent or by another program`)];
  const { hint } = listenError(thrown, key, address);
  return [problem("addresses", `${key}: cannot listen on ${address}: ${thrown.message}`, hint)];
}

/** Notes if the host's own name resolves to loopback here. Patina works around that, but other programs may not. */
export async function checkOwnName({ gossip }: Pick<DaemonConfig, "gossip">): Promise<readonly Finding[]> {
  const { host } = parseAddress(gossip.advertise ?? gossip.address);
  const { host: listening } = parseAddress(gossip.address);
  if (isLoopback(host) || isLoopback(listening)) return [];
  const addresses = await addressesOfName(host);
  if (addresses.length === 0 || !addresses.every(isLoopback)) return [];
  const effect =
    listening === host
      ? "so the agent listens only on loopback"
      : "so checks and the agent's DNS use the address of this host's interface instead";
  return [
    note("addresses", `${host} resolves to ${addresses.join(" and ")} here, perhaps through /etc/hosts, ${effect}`),
  ];
}

export function otherSeeds({ seeds, advertise, address }: DaemonConfig["gossip"]): string[] {
  return seeds.filter((seed) => seed !== (advertise ?? address));
}

/**
 * Tries to reach the seeds. If none responds, that is only a note, because a cluster's first agent has no peers yet. A
 * name that does not resolve is a problem, unless another seed responds, in which case its host may simply have been
 * retired.
 */
export async function checkSeeds({ gossip }: Pick<DaemonConfig, "gossip">): Promise<readonly Finding[]> {
  const others = otherSeeds(gossip);
  // Each seed is paired with the reason why it is unreachable, or with undefined if it responds.
  const attempts = await Promise.all(others.map(async (seed) => [seed, await whyUnreachable(seed)] as const));
  const unresolvedSeeds = attempts.filter(([, reason]) => reason?.startsWith("ENOTFOUND") === true);
  const report = attempts.some(([, reason]) => reason === undefined) ? note : problem;
  const findings = unresolvedSeeds.map(([seed]) =>
    report("peers", `gossip.seeds: the name of ${seed} cannot be looked up`),
  );
  const unreachable = attempts.filter(([, reason]) => reason !== undefined);
  // The note below is only for seeds whose names all resolve, but none of which responds.
  if (unreachable.length < attempts.length || attempts.length === 0 || findings.length > 0) return findings;
  const reasons = unreachable.map(([seed, reason]) => `${seed} (${reason})`).join(", ");
  return [note("peers", `no seed answers: ${reasons}. That is expected only for the first agent of a cluster`)];
}

type Members = Pick<DaemonConfig, "cluster" | "gossip" | "api">;

/**
 * Checks that the checkpoint store is usable, does not belong to another fleet, and is the one that the peers use.
 * `claimant` is the identity by which the store's ownership is checked. It and `members` are undefined if their
 * settings are invalid.
 */
export async function checkStore(
  { checkpoint, cluster, node_dir = "" }: Pick<DaemonConfig, "checkpoint" | "cluster"> & { readonly node_dir?: string },
  members: Members | undefined,
  claimant: Claimant | undefined,
  patience: Patience,
  accessTest: () => AccessTest,
): Promise<readonly Finding[]> {
  if (checkpoint === undefined) return [note("checkpoint store", "there is none, so a lost region cannot be restored")];
  const { retention } = checkpoint;
  const { store, keyFile } = await storeLocationOf({ node_dir, checkpoint, gossip: members?.gossip });
  const objects = await openStore({ store, keyFile }, { patience, isForAgent: true });
  const examine = async (): Promise<readonly Finding[]> => {
    // This throws if the store is unreachable or denies access.
    await objects.list(`${cluster.name}/`);
    const ownership = claimant && (await checkOwnership(objects, cluster.name, claimant));
    if (ownership === "foreign") throw foreignStore(objects, cluster.name);
    const permissionFindings =
      ownership === "own" && store.startsWith("s3:") ? await checkPermissions(objects, cluster.name, retention) : [];
    // `ignoredProxy` returns a warning if the environment names a proxy that is not used for this store.
    const proxy = ignoredProxy(store);
    const proxyNotes = proxy === undefined ? [] : [note("checkpoint store", proxy)];
    // A store that ignores create-only writes is just a note. The agent runs with it and `patina status` reports it, so
    // it must not keep a host from joining.
    const { fault } = objects.createOnly ?? {};
    const overwriteNotes =
      fault === undefined ? [] : [{ ...note("checkpoint store", fault.message), hint: fault.hint }];
    return [
      ...proxyNotes,
      ...overwriteNotes,
      ...permissionFindings,
      ...(members === undefined ? [] : await checkShared(objects, members)),
    ];
  };
  if (!store.startsWith("file:")) return examine();
  const directory = fileURLToPath(store);
  if (existsSync(directory)) return checkDirectoryStore(directory, cluster.name, accessTest(), examine);
  const hint = "Create it on a volume that all agents share, as ops/guide/operate/shared-directory.md shows.";
  return [problem("checkpoint store", `checkpoint.store: ${store} does not exist`, hint)];
}

/**
 * Writes, reads and deletes a test object, as the agent will. If deleting is not allowed, that small object remains.
 */
async function checkPermissions(objects: ObjectStore, cluster: string, retention: string): Promise<readonly Finding[]> {
  const key = `v1/${cluster}/check.json`;
  await objects.putIfAbsent(key, Buffer.from("{}"));
  await objects.get(key);
  try {
    await objects.delete(key);
    return [];
  } catch (thrown) {
    if (!(thrown instanceof AppError && thrown.code === "object-store-access-denied")) throw thrown;
    const text = `checkpoint.retention is "${retention}", but this host may not delete in ${objects.url}`;
    const hint =
      'Allow it, or set "none" (`patina fleet init --retention none`, then `patina fleet renew`) and run `patina checkpoint prune --yes` daily.';
    return retention === "none" ? [] : [problem("checkpoint store", text, hint)];
  }
}

/** Checks that this is the peers' store, by looking in it for the newest checkpoint that a peer knows. */
async function checkShared(objects: ObjectStore, { cluster, gossip, api }: Members): Promise<readonly Finding[]> {
  const scheme = api.advertise?.startsWith("https:") === true ? "https" : "http";
  for (const seed of otherSeeds(gossip)) {
    // Guess the seed's API port: a cluster's agents normally all use the same one.
    const url = `${scheme}://${seed.slice(0, seed.lastIndexOf(":"))}:${parseAddress(api.address).port}`;
    const client = new PatinaClient(url, { timeoutMs: PEER_TIMEOUT_MS });
    const answer = await client.call(API.listCheckpointNotes).catch(() => undefined);
    if (answer === undefined) continue;
    // A note with the level `verified` announces a test restore rather than a new checkpoint.
    const newest = answer.notes.filter(({ level }) => level !== "verified").toSorted((a, b) => b.atMs - a.atMs)[0];
    if (newest === undefined) return [];
    if ((await objects.head(manifestKey(cluster.name, newest.manifest))) !== undefined) return [];
    throw new AppError("config-invalid", `${objects.url} lacks checkpoint ${newest.manifest}, which ${url} knows`, {
      hint: "All agents of a cluster need the same checkpoint.store. If they have it, see ops/runbooks/lost-bucket.md.",
    });
  }
  return [note("checkpoint store", "no other agent answers, so it was not compared with theirs")];
}
