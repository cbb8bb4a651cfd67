/**
 * Builds and parses the keys of all objects that a cluster keeps in the object store. The layout must stay compatible
 * between releases, because a checkpoint outlives the release that took it.
 *
 * A checkpoint is a backup: either a base (a full image of the database) or a delta (the changes since an earlier
 * checkpoint). The generation number increases with each restore. All keys start with `v1/<cluster>/`:
 *
 *     m/<id>.json                       a manifest, which describes a checkpoint and makes it exist. The id is
 *                                       g<generation>-<time>-<level>-<hash>, so later checkpoints sort last
 *     img/<first 2 of name>/<name>      a chunk of an image or a delta, named by its content (`contentName`).
 *                                       <name>.<copy> has the same content, for example from another day's upload
 *     damaged/<first 2 of name>/<name>.json    marks that chunk's object as damaged
 *     damaged/m/<id>.json               marks a checkpoint that restores the wrong rows from intact objects
 *     claims/<generation>-<work>-<period>/<attempt>.json    reserves one run of a recurring job for one member
 *     claims/probes/<random>.json       shows a command which store an agent uses; pruned like a claim
 *     claims/waiting/<generation>/<minute>.json    says why agents without data are waiting; pruned like a claim
 *     epochs/<10 digits>.json           the record that opened a generation (the period between two restores)
 *     finished/<10 digits>.json         says that the command which opened that generation has finished
 *     owners/<6 digits>.json            the CAs of the fleet that may write here, and when old CAs were replaced
 *     revoked/<node>.json               a notice that tells a host that it has been revoked
 *     spare/<10 digits, descending>.json    copies of the newest generation record, the owners and the notices
 *     v/<id of a base>/<time>-<node>.json    a proof, which is the record of a successful test restore
 *     lost/<generation>/<id>.json       names a checkpoint with writes that the members may lack
 *     moved/<1 or 2>.json               says that this cluster alone has moved to another store; never sealed
 *     pins/<id>/<n>.json                protects a checkpoint that is being restored
 *     trash/<time>-<by>.json            a trash list, which names objects that will be deleted a day later
 */
import { AppError, assert } from "@patina/base";

const CLUSTER = /^[a-z0-9_][a-z0-9._-]{0,62}$/;
const MANIFEST_ID = /^g(\d{6})-(\d{8}T\d{6}\.\d{3}Z)-(base|d[0-2])-[0-9a-f]{16}$/;

/**
 * The kinds of checkpoint, from the longest interval to the shortest. A base is a full checkpoint, and the others are
 * deltas. A delta builds on the newest checkpoint of its own level or a longer one.
 */
export const LEVELS = ["base", "d2", "d1", "d0"] as const;
export type Level = (typeof LEVELS)[number];

/**
 * The generation number in the id of an initial checkpoint, which is the state that a restore prepares for the next
 * generation. No cluster has generation 0, so such a checkpoint has no effect until a generation's record names it.
 */
export const INITIAL_CHECKPOINT_GENERATION = 0;

/** Work that members take turns at: checkpoints, test restores, pruning, and the check and repair of the backup. */
export type Work = Level | "drill" | "prune" | "check" | "repair";

/** The facts that an id contains. */
export interface IdParts {
  readonly generation: number;
  readonly takenAtMs: number;
  readonly level: Level;
}

export function manifestPrefix(cluster: string): string {
  return `${clusterPrefix(cluster)}m/`;
}

export function manifestKey(cluster: string, id: string): string {
  return `${manifestPrefix(cluster)}${id}.json`;
}

/**
 * Returns a starting point for a listing. It sorts just before the manifests that the generation has from `sinceMs` on.
 */
export function beforeManifests(cluster: string, generation: number, sinceMs = 0): string {
  return `${manifestPrefix(cluster)}g${String(generation).padStart(6, "0")}-${idTime(Math.max(0, Math.floor(sinceMs)))}`;
}

/** The checkpoint whose manifest has this key, or undefined for other keys. */
export function manifestIdOf(key: string): string | undefined {
  const name = /\/m\/([^/]+)\.json$/.exec(key)?.[1];
  return name !== undefined && isManifestId(name) ? name : undefined;
}

export function isManifestId(text: string): boolean {
  return partsOfId(text) !== undefined;
}

export function partsOfId(id: string): IdParts | undefined {
  const [, generation, time, level] = MANIFEST_ID.exec(id) ?? [];
  if (time === undefined) return undefined;
  // Put back the separators that `idTime` removed.
  const iso = time.replace(/^(\d{4})(\d\d)(\d\dT\d\d)(\d\d)/, "$1-$2-$3:$4:");
  return { generation: Number(generation), takenAtMs: Date.parse(iso), level: level as Level };
}

/** Ids sort by generation, then by time, and end with the hash of the rest of the manifest. */
export function manifestIdFor(facts: { generation: number; takenAtMs: number; level: string }, sha256: string): string {
  const { generation, takenAtMs, level } = facts;
  return `g${String(generation).padStart(6, "0")}-${idTime(takenAtMs)}-${level}-${sha256.slice(0, 16)}`;
}

/** Formats a time as in `20261231T012603.902Z`. An invalid time gives a placeholder that matches no valid id. */
function idTime(atMs: number): string {
  const isTime = Number.isSafeInteger(atMs) && atMs >= 0 && atMs < Date.UTC(10_000, 0);
  return isTime ? new Date(atMs).toISOString().replace(/[-:]/g, "") : "at-no-time";
}

export function chunkPrefix(cluster: string): string {
  return `${clusterPrefix(cluster)}img/`;
}

/** `copy` distinguishes objects of the same content. */
export function chunkKey(cluster: string, contentName: string, copy = 0): string {
  const name = copy === 0 ? contentName : `${contentName}.${copy}`;
  return `${chunkPrefix(cluster)}${contentName.slice(0, 2)}/${name}`;
}

export function damagedPrefix(cluster: string): string {
  return `${clusterPrefix(cluster)}damaged/`;
}

/** Returns the key of a chunk's damage marker, or undefined if `key` does not belong to a chunk. */
export function damagedKey(cluster: string, key: string): string | undefined {
  const prefix = chunkPrefix(cluster);
  return key.startsWith(prefix) ? `${damagedPrefix(cluster)}${key.slice(prefix.length)}.json` : undefined;
}

/** Returns the key of the chunk or manifest that a damage marker refers to. */
export function objectOfDamagedKey(cluster: string, key: string): string {
  const name = key.slice(damagedPrefix(cluster).length).replace(/\.json$/, "");
  return name.startsWith("m/") ? manifestKey(cluster, name.slice("m/".length)) : chunkPrefix(cluster) + name;
}

export function trashPrefix(cluster: string): string {
  return `${clusterPrefix(cluster)}trash/`;
}

export function trashKey(cluster: string, atMs: number, by: string): string {
  return `${trashPrefix(cluster)}${idTime(atMs)}-${by}.json`;
}

export function lostPrefix(cluster: string, generation: number): string {
  return `${clusterPrefix(cluster)}lost/${generation}/`;
}

export function pinPrefix(cluster: string): string {
  return `${clusterPrefix(cluster)}pins/`;
}

export function pinKey(cluster: string, id: string, n: number): string {
  return `${pinPrefix(cluster)}${id}/${String(n).padStart(4, "0")}.json`;
}

export function proofPrefix(cluster: string): string {
  return `${clusterPrefix(cluster)}v/`;
}

export function proofKey(cluster: string, base: string, { atMs, node }: { atMs: number; node: string }): string {
  return `${proofPrefix(cluster)}${base}/${idTime(atMs)}-${node}.json`;
}

/** The checkpoint that a pin or a proof belongs to: the name of its folder. */
export function checkpointOfKey(key: string): string | undefined {
  const folder = key.split("/").at(-2);
  return folder !== undefined && isManifestId(folder) ? folder : undefined;
}

export function claimPrefix(cluster: string): string {
  return `${clusterPrefix(cluster)}claims/`;
}

export function claimKey(
  cluster: string,
  { generation, work, period }: { generation: number; work: Work; period: number },
  attempt: number,
): string {
  return `${claimPrefix(cluster)}${generation}-${work}-${period}/${String(attempt).padStart(2, "0")}.json`;
}

export function probeKey(cluster: string, name: string): string {
  return `${claimPrefix(cluster)}probes/${name}.json`;
}

export function generationPrefix(cluster: string): string {
  return `${clusterPrefix(cluster)}epochs/`;
}

/** The number is padded with zeros, so that the keys sort in numeric order. */
export function generationKey(cluster: string, generation: number): string {
  assert(Number.isSafeInteger(generation) && generation >= 0 && generation < 1e10, "a generation has 10 digits");
  return `${generationPrefix(cluster)}${String(generation).padStart(10, "0")}.json`;
}

/** The generation whose record has this key, or undefined for other keys. */
export function generationOfKey(key: string): number | undefined {
  const digits = /\/epochs\/(\d{10})\.json$/.exec(key)?.[1];
  return digits === undefined ? undefined : Number(digits);
}

export function finishedKey(cluster: string, generation: number): string {
  return `${clusterPrefix(cluster)}finished/${String(generation).padStart(10, "0")}.json`;
}

export function isFinishedKey(key: string): boolean {
  return /\/finished\/\d{10}\.json$/.test(key);
}

export function noticePrefix(cluster: string): string {
  return `${clusterPrefix(cluster)}revoked/`;
}

export function noticeKey(cluster: string, node: string): string {
  return `${noticePrefix(cluster)}${node}.json`;
}

export function ownerPrefix(cluster: string): string {
  return `${clusterPrefix(cluster)}owners/`;
}

export function ownerKey(cluster: string, n: number): string {
  return `${ownerPrefix(cluster)}${String(n).padStart(6, "0")}.json`;
}

/** Undefined for a key outside `v1/`. */
export function clusterOfKey(key: string): string | undefined {
  return /^v1\/([^/]+)\//.exec(key)?.[1];
}

/** The number of a cluster's first spare. Later spares count down from it, so that the newest is listed first. */
export const SPARE_NUMBER_MAX = 9_999_999_999;

export function sparePrefix(cluster: string): string {
  return `${clusterPrefix(cluster)}spare/`;
}

export function spareKey(cluster: string, n: number): string {
  return `${sparePrefix(cluster)}${String(n).padStart(10, "0")}.json`;
}

export function waitingPrefix(cluster: string, generation: number): string {
  return `${claimPrefix(cluster)}waiting/${generation}/`;
}

export function waitingKey(cluster: string, generation: number, period: number): string {
  return `${waitingPrefix(cluster, generation)}${String(Math.max(0, period)).padStart(10, "0")}.json`;
}

export function unrestorableKey(cluster: string, id: string): string {
  return `${damagedPrefix(cluster)}m/${id}.json`;
}

export function movedPrefix(cluster: string): string {
  return `${clusterPrefix(cluster)}moved/`;
}

export const CLUSTER_MOVE_MARKER = /^v1\/[^/]+\/moved\//;

export function clusterPrefix(cluster: string): string {
  if (CLUSTER.test(cluster)) return `v1/${cluster}/`;
  throw new AppError("object-store", `${JSON.stringify(cluster)} cannot name a cluster's checkpoints`, {
    hint: "Use lower-case letters, digits, dot, dash and underscore, 63 at most.",
  });
}

/** Matches the keys of chunks, which are named by their hash. All other objects are called records. */
export const CONTENT_NAMED = /\/[0-9a-f]{2}\/[0-9a-f]{64}(\.\d+)?$/;
