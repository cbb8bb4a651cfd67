/**
 * Records and checks which fleet owns a cluster's checkpoints, so that a staging fleet with a wrong URL, for example,
 * cannot write into production's backup. The records under `owners/` identify a fleet by the cluster's certificate
 * authorities (CAs), because those outlive every disk and host. This protects only against mistakes. The store's own
 * permissions and the signing of objects protect against attackers.
 */
import { AppError, originNode } from "@patina/base";
import type { ObjectStore } from "../object-store.js";
import { replacementTimes, type OwnerRecord, ownerRecordSchema, replacedBy } from "./authority-history.js";
import { tryReadManifest } from "./branches.js";
import { listCheckpoints } from "./catalog.js";
import { ownerKey, ownerPrefix } from "./keys.js";
import { type Copy, jsonOf, readSpare, type Spare, textAt, textsOf, withChecksum } from "./spare.js";

/** An agent or operator that wants to use the store, described by the evidence of which fleet it belongs to. */
export interface Claimant {
  /** The fingerprints of the CAs that the claimant trusts for the cluster. There are two during a CA rotation. */
  readonly authorities: readonly string[];
  /** The CA that issued the claimant's certificate, if the claimant is an agent. */
  readonly issuer?: string | undefined;
  /** The node ids of the cluster's present and former members. Empty if the claimant cannot know them. */
  readonly nodes: readonly string[];
}

/**
 * Whether the checkpoints belong to the claimant's fleet. `unproven` means that an earlier release wrote them without
 * an owner record, and that they contain no writes of the claimant's members.
 */
export type OwnershipVerdict = "own" | "unproven" | "foreign";

/**
 * How many of the newest checkpoints are searched for the claimant's members. A single one might be damaged, or come
 * from an isolated agent.
 */
const SEARCHED_MAX = 8;
/** A claim is retried only if another writer has just taken the next record number. */
const CLAIM_TRIES_MAX = 5;

/** The valid owner records, oldest first, and all the CAs that they name. */
interface Owners {
  readonly records: readonly OwnerRecord[];
  readonly authorities: ReadonlySet<string>;
  /** The number of the next record. */
  readonly next: number;
}

/** Checks whether the checkpoints belong to the claimant's fleet, without writing anything. */
export async function checkOwnership(
  objects: ObjectStore,
  cluster: string,
  claimant: Claimant,
): Promise<OwnershipVerdict> {
  return judge(objects, cluster, claimant, await ownersFor(objects, cluster, claimant));
}

/**
 * Returns all CAs that the cluster has had, and when the old ones were replaced. Pass `spare` if it has already been
 * read.
 */
export async function authoritiesOf(
  objects: ObjectStore,
  cluster: string,
  spare?: Spare,
): Promise<{ known: ReadonlySet<string>; ended: ReadonlyMap<string, number> }> {
  const { copies } = spare ?? (await readSpare(objects, cluster));
  const { authorities, records } = ownersIn(cluster, await readOwners(objects, cluster), copies);
  return { known: authorities, ended: replacementTimes(records) };
}

/**
 * Checks the ownership, and updates the records if the store is the claimant's or `isForced` is set. A new record names
 * the claimant's CAs, and any CAs that an agent has stopped trusting.
 */
export async function claimStore(
  objects: ObjectStore,
  cluster: string,
  claimant: Claimant,
  isForced = false,
): Promise<OwnershipVerdict> {
  const { authorities } = claimant;
  for (let tries = 0; tries < CLAIM_TRIES_MAX; tries++) {
    const owners = await ownersFor(objects, cluster, claimant, isForced);
    const verdict = isForced ? "own" : await judge(objects, cluster, claimant, owners);
    // Only an agent, which is a claimant with an `issuer`, may declare that a CA has been replaced.
    const replacedAuthorities = claimant.issuer === undefined ? [] : replacedBy(authorities, owners.records);
    // A forced claim makes the claimant's CAs valid again, even if an earlier record says that they were replaced.
    const adopted = isForced && authorities.some((it) => replacementTimes(owners.records).has(it));
    const needsRecord =
      adopted || replacedAuthorities.length > 0 || authorities.some((it) => !owners.authorities.has(it));
    if (verdict !== "own" || !needsRecord) return verdict;
    const nowMs = Math.floor(await objects.now());
    const replacedAtMs = Object.fromEntries(replacedAuthorities.map((it) => [it, nowMs]));
    const record = withChecksum({ fmt: 1, authorities: [...authorities], ended: replacedAtMs, adopted });
    if ((await objects.putIfAbsent(ownerKey(cluster, owners.next), record)) === "created") return verdict;
  }
  throw new AppError(
    "checkpoint-conflict",
    `other processes keep writing owner records for ${cluster} in ${objects.url}`,
    {
      hint: "Try again.",
    },
  );
}

/**
 * Decides who owns the checkpoints. The claimant proves ownership with a CA that an owner record names, or with writes
 * of its members in the newest checkpoints.
 */
async function judge(
  objects: ObjectStore,
  cluster: string,
  claimant: Claimant,
  owners: Owners,
): Promise<OwnershipVerdict> {
  const { authorities, nodes } = claimant;
  if (authorities.some((it) => owners.authorities.has(it))) return "own";
  const newest = (await listCheckpoints(objects, cluster)).slice(-SEARCHED_MAX).reverse();
  for (const { id } of newest) {
    const writers = Object.keys((await tryReadManifest(objects, cluster, id))?.holdings ?? {});
    if (writers.some((origin) => nodes.includes(originNode(origin)))) return "own";
  }
  if (owners.authorities.size > 0) return "foreign";
  // There is no owner record. An empty store is free to take, and a claimant that knows no members cannot be checked.
  return newest.length === 0 || nodes.length === 0 ? "own" : "unproven";
}

/**
 * Reads the owner records. Every member does this regularly, so their copies (see `spare.ts`) are read only if a record
 * is missing or damaged, or if the claimant may have to add one.
 */
async function ownersFor(
  objects: ObjectStore,
  cluster: string,
  { authorities }: Claimant,
  isForced = false,
): Promise<Owners> {
  const stored = await readOwners(objects, cluster);
  const owners = ownersIn(cluster, stored, []);
  const areAuthoritiesRecorded = authorities.length > 0 && authorities.every((it) => owners.authorities.has(it));
  // Records are numbered consecutively from 1, so a lower count means that one is missing or damaged.
  const hasAllRecords = owners.records.length === owners.next - 1;
  if (areAuthoritiesRecorded && hasAllRecords && !isForced && replacedBy(authorities, owners.records).length === 0)
    return owners;
  return ownersIn(cluster, stored, (await readSpare(objects, cluster)).copies);
}

/** The text of each record, by its key. */
async function readOwners(objects: ObjectStore, cluster: string): Promise<Map<string, string | undefined>> {
  const stored = new Map<string, string | undefined>();
  for (const { key } of await objects.list(ownerPrefix(cluster))) stored.set(key, await textAt(objects, key));
  return stored;
}

/**
 * Parses the owner records from their stored texts and their copies. A damaged record without a copy is ignored.
 * Members can then still prove ownership by their writes in the checkpoints.
 */
function ownersIn(cluster: string, stored: ReadonlyMap<string, string | undefined>, copies: readonly Copy[]): Owners {
  const copied = copies.flatMap(({ key }) => (key.startsWith(ownerPrefix(cluster)) ? key : []));
  const keys = [...new Set([...stored.keys(), ...copied])].sort();
  const records = keys
    .flatMap((key) => textsOf(key, stored.get(key), copies))
    .flatMap((text) => ownerRecordSchema.safeParse(jsonOf(text)).data ?? []);
  const lastNumber = Math.max(0, ...keys.map((key) => Number(/(\d+)\.json$/.exec(key)?.[1] ?? 0)));
  return { records, authorities: new Set(records.flatMap((it) => it.authorities)), next: lastNumber + 1 };
}

export function foreignStore({ url }: Pick<ObjectStore, "url">, cluster: string): AppError {
  return new AppError(
    "store-foreign",
    `the checkpoints of ${cluster} in ${url} belong to another fleet, so this one may only read them`,
    {
      hint: `If they belong to this fleet, and its CA was replaced while no agent was running: patina checkpoint adopt '${url}' --region ${cluster} --ca FILE. Otherwise give this fleet a store of its own; \`patina region restore --source URL --region ${cluster} --from latest\` copies data from another.`,
      details: { store: url, cluster },
    },
  );
}
