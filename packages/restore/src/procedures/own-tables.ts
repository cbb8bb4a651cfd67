/**
 * Preserves the tables that users have added to the global tier (their "own tables") when an operator rebuilds the
 * global index from the regions. No region could publish those rows again, so they are copied into the new database.
 * The running routers have the newest rows. The latest checkpoint is read only if it has writes that the routers lack,
 * so that a damaged store does not prevent the rebuild.
 */
import { PatinaClient } from "@patina/api/client";
import { revokedSince, tipOf, withRestoredState, type RevokedHost } from "@patina/backup";
import { AppError, asAppError } from "@patina/base";
import {
  includes,
  isUnreadable,
  type Manifest,
  newestGeneration,
  type ObjectStore,
  INITIAL_CHECKPOINT_GENERATION,
} from "@patina/checkpoint";
import { copyTables, createImage, describeImage, parseSchema, schemaAt, type Select, selectIn } from "@patina/database";
import { mapLimited } from "@patina/operator";
import { INDEX_TABLES } from "@patina/placement";
import { newNodeId } from "@patina/system";
import { select } from "../rewrite/exact-query.js";
import { testRestorePrefix } from "./checkpoint-store.js";
import { revokedHostsOf, recordsAtAgent, tipsBeyond } from "./replica-records.js";
import type { OwnTables, RestoreCluster } from "./request.js";
import type { RunningAgent } from "./running-agents.js";

/** The running routers that may be copied from: those that are not revoked, and are in the newest generation. */
interface UsableRouters {
  readonly newestRouters: readonly RunningAgent[];
  /** The numbered period between two restores that these routers are in, or 0 if there are no such routers. */
  readonly routerGeneration: number;
  readonly revoked: readonly RevokedHost[];
}

/** Creates the database `path` with the user's tables and an empty index. Throws if a running router cannot be read. */
export async function createWithOwnTables(
  path: string,
  restore: RestoreCluster,
  objects: ObjectStore,
  running: readonly RunningAgent[],
): Promise<OwnTables> {
  const { cluster } = restore;
  const usable = await findUsableRouters(running, cluster);
  const storeGeneration = await newestGeneration(objects, cluster);
  const image = new NewDatabase(path, cluster);
  const { checkpointTables, damage } = await addLatestCheckpoint(image, restore, objects, storeGeneration, usable);

  // Routers that have missed a restore still have the rows that it reverted, so they are used only if there is no other
  // source.
  const haveMissedRestore = usable.routerGeneration < storeGeneration;
  if (!haveMissedRestore || !image.exists) {
    // Routers with the same digest have the same rows, so one of them is enough.
    const routerByDigest = new Map(usable.newestRouters.map((it) => [it.userDataDigest, it]));
    for (const router of routerByDigest.values()) await addRouter(image, router);
  }
  if (!image.exists) image.create(await schemaOfFirst(running));

  const { schema, tables } = describeImage(path);
  const userTables = parseSchema(schema.sql).tables.filter(({ name }) => !INDEX_TABLES.includes(name));
  const kept = Object.fromEntries(userTables.map(({ name }) => [name, tables[name]?.rows ?? 0]));
  const lost = [...checkpointTables].filter((name) => !INDEX_TABLES.includes(name) && !Object.hasOwn(tables, name));
  return damage[0] === undefined ? { kept, lost } : { kept, lost, damage: damage[0] };
}

async function findUsableRouters(running: readonly RunningAgent[], cluster: string): Promise<UsableRouters> {
  const revoked = await revokedHostsOf(running, cluster);
  const revokedNodes = revokedSince(revoked);
  const trusted = running.filter(({ node }) => !revokedNodes.has(node));
  const routerGeneration = Math.max(0, ...trusted.map(({ generation }) => generation));
  const newestRouters = trusted.filter(({ generation }) => generation === routerGeneration);
  return { newestRouters, routerGeneration, revoked };
}

/**
 * Copies the latest checkpoint's rows into `image`, if it has writes that the routers lack. Returns the names of its
 * tables, and the reasons why checkpoints could not be read.
 */
async function addLatestCheckpoint(
  image: NewDatabase,
  { cluster, say }: RestoreCluster,
  objects: ObjectStore,
  storeGeneration: number,
  { newestRouters, routerGeneration, revoked }: UsableRouters,
): Promise<{ checkpointTables: Set<string>; damage: string[] }> {
  const checkpointTables = new Set<string>();
  const damage: string[] = [];
  const isStoreEmpty = storeGeneration === 0;
  try {
    // Ask which transactions each router holds. They can be compared with a checkpoint's only within one generation.
    const routerHoldings =
      storeGeneration === routerGeneration
        ? (await mapLimited(newestRouters, async ({ api }) => recordsAtAgent(api))).flat()
        : [];
    if (isStoreEmpty || storeGeneration < routerGeneration) return { checkpointTables, damage };
    // These are the latest checkpoints with writes that no router has.
    const tips = await tipsBeyond(objects, cluster, routerHoldings);
    if (tips.length === 0) return { checkpointTables, damage };
    for (const { schema } of tips) for (const { name } of parseSchema(schema.sql).tables) checkpointTables.add(name);

    const latest = { objects, cluster, which: "latest", prefix: testRestorePrefix(), revoked, say };
    // After damage, the restore falls back to older checkpoints. Those must not be used, because they may have rows
    // that the routers have since deleted. A checkpoint counts only if it has writes beyond each router's, and is of
    // the current generation or is an initial checkpoint (the state with which a restore starts a generation).
    const hasNewWrites = (tip: Manifest): boolean =>
      [storeGeneration, INITIAL_CHECKPOINT_GENERATION].includes(tip.generation) &&
      !routerHoldings.some((held) => includes(held, tip));
    await withRestoredState({ ...latest, onDamaged: ({ reason }) => damage.push(reason) }, async (state) => {
      if (newestRouters.length === 0 || state.branches.map(tipOf).some(hasNewWrites))
        await image.add(selectIn(state.database));
    });
  } catch (thrown) {
    if (!isUnreadable(thrown)) throw thrown;
    damage.push(thrown.message);
  }
  return { checkpointTables, damage };
}

/**
 * Any router's schema, because the index needs its tables even if there is no usable source of rows. It is empty in a
 * dry run while no router is running.
 */
async function schemaOfFirst([router]: readonly RunningAgent[]): Promise<string> {
  return router === undefined ? "" : schemaAt(selectAt(router));
}

function selectAt({ api }: RunningAgent): Select {
  const client = new PatinaClient(api);
  return async (...query) => select(client, ...query);
}

async function addRouter(image: NewDatabase, router: RunningAgent): Promise<void> {
  try {
    await image.add(selectAt(router));
  } catch (cause) {
    const { code, message } = asAppError(cause);
    throw new AppError(code, `cannot copy your own tables from ${router.name}: ${message}`, {
      cause,
      hint: "Nothing was changed. Run the command again. If that router's database is damaged, stop the router first.",
    });
  }
}

/**
 * The new database. It is created with its first source's schema, and the applied schema versions of all sources then
 * determine the final one.
 */
class NewDatabase {
  exists = false;
  readonly #path: string;
  readonly #cluster: string;

  constructor(path: string, cluster: string) {
    this.#path = path;
    this.#cluster = cluster;
  }

  create(schemaSql: string): void {
    createImage(this.#path, this.#cluster, schemaSql);
    this.exists = true;
  }

  async add(source: Select): Promise<void> {
    if (!this.exists) this.create(await schemaAt(source));
    await copyTables(this.#path, { select: source, except: INDEX_TABLES, node: newNodeId() });
  }
}
