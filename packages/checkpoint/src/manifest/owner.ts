/**
 * Records and checks which fleet owns a cluster's checkpoints. This stops mistakes, such as a staging fleet with a
 * wrong URL writing into production's backup. It is no protection against attackers.
 *
 * Numbered records under `owners/` identify the fleet by the cluster's certificate authorities (CAs), because CAs
 * outlive every disk and host. When the fleet rotates its CA, it adds further records.
 */
import { AppError, originNode } from "@patina/base";
import type { ObjectStore } from "../object-store.ts";
import { newlyReplacedCas, replacementTimes } from "./authority-history.ts";
import { tryReadManifest } from "./branches.ts";
import { ownerKey } from "./keys.ts";
import { listCheckpoints } from "./list-checkpoints.ts";
import { type Owners, parseOwners, readOwnerTexts } from "./owner-records.ts";
import { withChecksum } from "./record-text.ts";
import { readSpare } from "./spare.ts";

/** An agent or operator that wants to use the store. The fields show which fleet the claimant belongs to. */
export interface Claimant {
  /** The fingerprints of the CAs that the claimant trusts for the cluster. There are two during a CA rotation. */
  readonly authorities: readonly string[];
  /** The CA that issued the claimant's certificate, if the claimant is an agent. */
  readonly issuer?: string | undefined;
  /** The node ids of the cluster's present and former members. Empty if the claimant cannot know them. */
  readonly nodes: readonly string[];
}

/**
 * Whether the checkpoints belong to the claimant's fleet. `unproven` means that there is no evidence either way: an
 * earlier release wrote the checkpoints without an owner record, and they have no writes of the claimant's members.
 */
export type OwnershipVerdict = "own" | "unproven" | "foreign";

/**
 * How many of the newest checkpoints are searched for the claimant's members. A single one might be damaged, or come
 * from an isolated agent.
 */
const SEARCHED_MAX = 8;
/** A claim is retried only if another writer has just taken the next record number. */
const CLAIM_TRIES_MAX = 5;

/** Checks whether the checkpoints belong to the claimant's fleet, without writing anything. */
export async function checkOwnership(
  objects: ObjectStore,
  cluster: string,
  claimant: Claimant,
): Promise<OwnershipVerdict> {
  return decideOwnership(objects, cluster, claimant, await readOwners(objects, cluster, claimant));
}

/**
 * Checks the ownership. If the store belongs to the claimant's fleet, it also records any change of the claimant's CAs.
 * `isForced` skips the check, and takes over the store.
 */
export async function claimStore(
  objects: ObjectStore,
  cluster: string,
  claimant: Claimant,
  isForced = false,
): Promise<OwnershipVerdict> {
  for (let tries = 0; tries < CLAIM_TRIES_MAX; tries++) {
    const owners = await readOwners(objects, cluster, claimant, isForced);
    const verdict = isForced ? "own" : await decideOwnership(objects, cluster, claimant, owners);
    if (verdict !== "own") return verdict;
    const change = recordToAdd(claimant, owners, isForced);
    if (change === undefined) return verdict;
    const record = encodeRecord(change, Math.floor(await objects.now()));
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

interface NewOwnerRecord {
  /** The CAs that the claimant trusts. */
  readonly authorities: readonly string[];
  /** The CAs that the claimant has stopped trusting. */
  readonly replaced: readonly string[];
  /** Makes `authorities` valid again, although an earlier record says that they were replaced. */
  readonly adopted: boolean;
}

/**
 * Returns what a new record must say, or undefined if none is needed. For example, a rotation from CA A to B adds two
 * records: "A and B are trusted", and later "B is trusted, and A was replaced".
 */
function recordToAdd(claimant: Claimant, owners: Owners, isForced: boolean): NewOwnerRecord | undefined {
  const { authorities } = claimant;
  const hasNewAuthority = authorities.some((it) => !owners.authorities.has(it));

  // For a claimant that trusts only B, `newlyReplacedCas` returns A, unless A's replacement is already recorded. Only
  // an agent may declare a CA replaced.
  const isAgent = claimant.issuer !== undefined;
  const replaced = isAgent ? newlyReplacedCas(authorities, owners.records) : [];

  // A claimant may still trust A although A is recorded as replaced. Only a forced claim makes A valid again.
  const isRecordedAsReplaced = (authority: string): boolean => replacementTimes(owners.records).has(authority);
  const adopted = isForced && authorities.some(isRecordedAsReplaced);
  return hasNewAuthority || replaced.length > 0 || adopted ? { authorities, replaced, adopted } : undefined;
}

function encodeRecord({ authorities, replaced, adopted }: NewOwnerRecord, nowMs: number): Uint8Array {
  const replacedAtMs = Object.fromEntries(replaced.map((it) => [it, nowMs]));
  return withChecksum({ fmt: 1, authorities: [...authorities], ended: replacedAtMs, adopted });
}

/**
 * Decides who owns the checkpoints. The claimant proves ownership with a CA that an owner record names, or with writes
 * of its members in the newest checkpoints. If there is no owner record, some claimants are accepted without proof.
 */
async function decideOwnership(
  objects: ObjectStore,
  cluster: string,
  claimant: Claimant,
  owners: Owners,
): Promise<OwnershipVerdict> {
  const { authorities, nodes } = claimant;
  // `owners.authorities` has every CA that was ever recorded, so even a replaced CA identifies the fleet.
  if (authorities.some((it) => owners.authorities.has(it))) return "own";
  const newest = (await listCheckpoints(objects, cluster)).slice(-SEARCHED_MAX).reverse();
  for (const { id } of newest) {
    const writers = Object.keys((await tryReadManifest(objects, cluster, id))?.holdings ?? {});
    if (writers.some((origin) => nodes.includes(originNode(origin)))) return "own";
  }
  if (owners.authorities.size > 0) return "foreign";
  // There is no owner record. Anyone may take an empty store. A claimant that knows no members is accepted too, because
  // the search above cannot test its claim.
  return newest.length === 0 || nodes.length === 0 ? "own" : "unproven";
}

/**
 * Reads the owner records. The store also keeps spare copies of them, in case one is deleted. Every member calls this
 * function regularly, so it reads the copies only if a record is lost, or if the claimant may be about to add one.
 */
async function readOwners(
  objects: ObjectStore,
  cluster: string,
  { authorities }: Claimant,
  isForced = false,
): Promise<Owners> {
  const originals = await readOwnerTexts(objects, cluster);
  const owners = parseOwners(cluster, originals, []);
  const areAuthoritiesRecorded = authorities.length > 0 && authorities.every((it) => owners.authorities.has(it));
  // Records are numbered consecutively from 1, so a lower count means that a record is missing or damaged.
  const hasAllRecords = owners.records.length === owners.next - 1;
  // The claimant has neither gained nor dropped a CA since the last record.
  const isUpToDate = areAuthoritiesRecorded && newlyReplacedCas(authorities, owners.records).length === 0;
  const mayAddRecord = isForced || !isUpToDate;
  if (hasAllRecords && !mayAddRecord) return owners;
  return parseOwners(cluster, originals, (await readSpare(objects, cluster)).copies);
}

export function foreignStoreError({ url }: Pick<ObjectStore, "url">, cluster: string): AppError {
  return new AppError(
    "store-foreign",
    `the checkpoints of ${cluster} in ${url} belong to another fleet, so this one may only read them`,
    {
      hint: `If they belong to this fleet, and its CA was replaced while no agent was running: patina checkpoint adopt '${url}' --region ${cluster} --ca FILE. Otherwise give this fleet a store of its own; \`patina region restore --source URL --region ${cluster} --from latest\` copies data from another.`,
      details: { store: url, cluster },
    },
  );
}
