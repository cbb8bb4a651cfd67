/**
 * Decides which of a fleet's stores `patina checkpoint doctor` may test with each other's access keys, and what the
 * responses prove. A verdict is good only if the server has clearly denied every request. Everything else is advice,
 * because an operator may have chosen to use one key for several stores.
 */
import { partitionOf } from "../s3/access-policy.ts";
import type { S3Credentials } from "../s3/s3-client.ts";
import { parseS3Url } from "../s3/s3-url.ts";
import { advice, good, type Probe } from "./examination.ts";

/** The most stores that one store is compared with. Each costs up to five requests. */
export const OTHER_STORES_MAX = 32;

const QUESTIONS = { to: "access to others", from: "access from others" };
const GUIDE = "ops/guide/operate/backups.md#testing-the-separation";

export interface FleetStore {
  /** How a sentence refers to the store, such as "the store of fra". */
  readonly name: string;
  /** An `s3:` URL. */
  readonly url: string;
  /** The access key that the fleet directory holds for the store's hosts. */
  readonly credentials: S3Credentials | undefined;
}

export interface Unknown {
  readonly kind: "unknown";
  readonly reason: string;
}

/** The result of one request. */
export type Access = { readonly kind: "allowed" | "denied" } | Unknown;

/** What one store's key can do in another store. */
export type Reach = { readonly kind: "tested"; readonly list: Access; readonly read: Access } | Unknown;

export const unknown = (reason: string): Unknown => ({ kind: "unknown", reason });

/** Returns each of the other stores, with the reason if no request may be sent for it. */
export function planComparisons(
  store: FleetStore,
  others: readonly FleetStore[],
): { readonly other: FleetStore; readonly obstacle: Unknown | undefined }[] {
  const endpoint = endpointOf(store.url);
  let planned = 0;
  const obstacleFor = ({ url }: FleetStore): Unknown | undefined => {
    if (endpoint === undefined || endpointOf(url) !== endpoint)
      return unknown("the URLs do not name the same endpoint, and a key is never sent to another");
    return ++planned > OTHER_STORES_MAX ? unknown(`only ${OTHER_STORES_MAX} other stores are tested`) : undefined;
  };
  return others.map((other) => ({ other, obstacle: obstacleFor(other) }));
}

/** Identifies the service that receives a store's requests. It is undefined if the URL leaves that open. */
function endpointOf(url: string): string | undefined {
  const place = parseS3Url(url);
  if (place.endpoint !== undefined) return new URL(place.endpoint).href;
  if (place.profile !== undefined) return undefined; // A profile can set its own endpoint.
  // One key is valid in all regions of an AWS partition.
  return place.region === undefined ? "the default region" : partitionOf(place);
}

/** `to` is about this store's key in the other stores, and `from` about their keys in this store. */
export function judgeAccess(
  direction: "to" | "from",
  results: readonly { readonly name: string; readonly reach: Reach }[],
): Probe {
  const namesByOutcome = new Map<string, string[]>();
  for (const { name, reach } of results.toSorted((a, b) => severityOf(b.reach) - severityOf(a.reach))) {
    const outcome = describe(reach);
    namesByOutcome.set(outcome, [...(namesByOutcome.get(outcome) ?? []), name]);
  }
  const found = [...namesByOutcome]
    .map(([outcome, names]) => `${direction === "to" ? "in" : "with the key of"} ${names.join(", ")}: ${outcome}`)
    .join("; ");
  const question = QUESTIONS[direction];
  const worst = Math.max(...results.map(({ reach }) => severityOf(reach)));
  if (worst === DENIED) return { question, ...good(`${found}. Writing and deleting are not tested`) };
  const risk = worst === ALLOWED ? ". A stolen host may also be able to delete those checkpoints" : "";
  return { question, ...advice(`${found}${risk}. See ${GUIDE}`) };
}

/** The probes of a store that cannot be compared with any other. */
export function untestedAccess(reason: string): Probe[] {
  return Object.values(QUESTIONS).map((question) => ({ question, ...advice(wordsFor(unknown(reason))) }));
}

const [DENIED, UNKNOWN, ALLOWED] = [0, 1, 2];

function severityOf(reach: Reach): number {
  const kinds = reach.kind === "unknown" ? [reach.kind] : [reach.list.kind, reach.read.kind];
  if (kinds.includes("allowed")) return ALLOWED;
  return kinds.includes("unknown") ? UNKNOWN : DENIED;
}

function describe(reach: Reach): string {
  if (reach.kind === "unknown") return wordsFor(reach);
  const [list, read] = [wordsFor(reach.list), wordsFor(reach.read)];
  return list === read ? `listing and reading are ${list}` : `listing is ${list}, and reading is ${read}`;
}

function wordsFor(access: Access): string {
  return access.kind === "unknown" ? `unknown (${access.reason})` : access.kind;
}
