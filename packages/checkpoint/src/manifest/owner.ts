/**
 * Which fleet a cluster's checkpoints belong to. A fleet is known by the cluster's certificate authorities, because they outlive
 * every disk and host. This guards against a wrong URL; the store's own permissions and signing guard against attackers.
 */
import { AppError, originNode } from "@patina/base";
import type { ObjectStore } from "../object-store.js";
import { endedIn, type OwnerRecord, ownerRecordSchema, replacedBy } from "./authority-history.js";
import { ifReadable } from "./branches.js";
import { listCheckpoints } from "./catalog.js";
import { ownerKey, ownerPrefix } from "./keys.js";
import { type Copy, jsonOf, readSpare, type Spare, textAt, textsOf, withChecksum } from "./spare.js";

/** What an agent or an operator can show of its fleet. */
export interface Claimant {
  /** Fingerprints of the authorities that it trusts for the cluster. There are two while one replaces the other. */
  readonly authorities: readonly string[];
  /** The authority behind an agent's own certificate. */
  readonly issuer?: string | undefined;
  /** Present and former members. Empty if it cannot know them. */
  readonly nodes: readonly string[];
}

/** `unproven`: an earlier release wrote the checkpoints without naming their fleet, and none of the claimant's members is in them. */
export type Standing = "own" | "unproven" | "foreign";

/** The newest checkpoints in which a claimant's members are looked for. One alone may be damaged, or of an isolated agent. */
const SEARCHED_MAX = 8;
/** Each further try means that somebody else has just written a record. */
const CLAIM_TRIES_MAX = 5;

interface Owners {
  readonly records: readonly OwnerRecord[];
  readonly authorities: ReadonlySet<string>;
  /** The number of the next record. */
  readonly next: number;
}

/** Only reads. */
export async function standingOf(objects: ObjectStore, cluster: string, claimant: Claimant): Promise<Standing> {
  return judge(objects, cluster, claimant, await ownersFor(objects, cluster, claimant));
}

/** All authorities that the cluster has had, and when rotations ended them. Only reads. `spare` saves reading that again. */
export async function authoritiesOf(
  objects: ObjectStore,
  cluster: string,
  spare?: Spare,
): Promise<{ known: ReadonlySet<string>; ended: ReadonlyMap<string, number> }> {
  const { copies } = spare ?? (await readSpare(objects, cluster));
  const { authorities, records } = ownersIn(cluster, await readOwners(objects, cluster), copies);
  return { known: authorities, ended: endedIn(records) };
}

/** If the store is the claimant's, or `isForced`, records its new authorities, and those that an agent has given up. */
export async function claimStore(
  objects: ObjectStore,
  cluster: string,
  claimant: Claimant,
  isForced = false,
): Promise<Standing> {
  const { authorities } = claimant;
  for (let tries = 0; tries < CLAIM_TRIES_MAX; tries++) {
    const owners = await ownersFor(objects, cluster, claimant, isForced);
    const standing = isForced ? "own" : await judge(objects, cluster, claimant, owners);
    const replaced = claimant.issuer === undefined ? [] : replacedBy(authorities, owners.records);
    const adopted = isForced && authorities.some((it) => endedIn(owners.records).has(it));
    const isNews = adopted || replaced.length > 0 || authorities.some((it) => !owners.authorities.has(it));
    if (standing !== "own" || !isNews) return standing;
    const nowMs = Math.floor(await objects.now());
    const ended = Object.fromEntries(replaced.map((it) => [it, nowMs]));
    const record = withChecksum({ fmt: 1, authorities: [...authorities], ended, adopted });
    if ((await objects.putIfAbsent(ownerKey(cluster, owners.next), record)) === "created") return standing;
  }
  throw new AppError("checkpoint-conflict", `others keep claiming ${cluster} in ${objects.url}`, {
    hint: "Try again.",
  });
}

async function judge(objects: ObjectStore, cluster: string, claimant: Claimant, owners: Owners): Promise<Standing> {
  const { authorities, nodes } = claimant;
  if (authorities.some((it) => owners.authorities.has(it))) return "own";
  const newest = (await listCheckpoints(objects, cluster)).slice(-SEARCHED_MAX).reverse();
  for (const { id } of newest) {
    const writers = Object.keys((await ifReadable(objects, cluster, id))?.holdings ?? {});
    if (writers.some((origin) => nodes.includes(originNode(origin)))) return "own";
  }
  if (owners.authorities.size > 0) return "foreign";
  return newest.length === 0 || nodes.length === 0 ? "own" : "unproven";
}

/** Every member asks regularly, so the spare is read only if the records themselves leave anything to add or to doubt. */
async function ownersFor(
  objects: ObjectStore,
  cluster: string,
  { authorities }: Claimant,
  isForced = false,
): Promise<Owners> {
  const stored = await readOwners(objects, cluster);
  const owners = ownersIn(cluster, stored, []);
  const isKnown = authorities.length > 0 && authorities.every((it) => owners.authorities.has(it));
  const isWhole = owners.records.length === owners.next - 1;
  if (isKnown && isWhole && !isForced && replacedBy(authorities, owners.records).length === 0) return owners;
  return ownersIn(cluster, stored, (await readSpare(objects, cluster)).copies);
}

/** The text of each record, by its key. */
async function readOwners(objects: ObjectStore, cluster: string): Promise<Map<string, string | undefined>> {
  const stored = new Map<string, string | undefined>();
  for (const { key } of await objects.list(ownerPrefix(cluster))) stored.set(key, await textAt(objects, key));
  return stored;
}

/** A damaged record without a copy counts as none: the members then prove themselves by their checkpoints. */
function ownersIn(cluster: string, stored: ReadonlyMap<string, string | undefined>, copies: readonly Copy[]): Owners {
  const copied = copies.flatMap(({ key }) => (key.startsWith(ownerPrefix(cluster)) ? key : []));
  const keys = [...new Set([...stored.keys(), ...copied])].sort();
  const records = keys
    .flatMap((key) => textsOf(key, stored.get(key), copies))
    .flatMap((text) => ownerRecordSchema.safeParse(jsonOf(text)).data ?? []);
  const last = Math.max(0, ...keys.map((key) => Number(/(\d+)\.json$/.exec(key)?.[1] ?? 0)));
  return { records, authorities: new Set(records.flatMap((it) => it.authorities)), next: last + 1 };
}

export function foreignStore({ url }: Pick<ObjectStore, "url">, cluster: string): AppError {
  return new AppError(
    "store-foreign",
    `the checkpoints of ${cluster} in ${url} belong to another fleet, so this one may only read them`,
    {
      hint: `If they are this fleet's, and its authority was replaced while no agent ran: patina checkpoint adopt '${url}' --region ${cluster} --ca FILE. Otherwise give this fleet a store of its own; \`patina region restore --source URL --region ${cluster} --from latest\` copies data from another.`,
      details: { store: url, cluster },
    },
  );
}
