/**
 * Preserves the user's own global tables, such as a table of feature flags, when an operator rebuilds the global index
 * of apps. The regions can publish the index again, but not those rows. They are therefore merged into the new database
 * from two sources: the latest backup (checkpoint), and the running routers, which hold the global tables.
 */
import { PatinaClient } from "@patina/api/client";
import { revokedSince } from "@patina/backup";
import { AppError, asAppError } from "@patina/base";
import { newestGeneration, type ObjectStore } from "@patina/checkpoint";
import { copyTables, createImage, describeImage, parseSchema, schemaAt, type Select } from "@patina/database";
import { INDEX_TABLES } from "@patina/placement";
import { newNodeId } from "@patina/system";
import { select } from "../rewrite/exact-query.js";
import { addLatestCheckpoint, type UsableRouters } from "./checkpoint-rows.js";
import { revokedHostsOf } from "./replica-records.js";
import type { OwnTables, RestoreCluster } from "./request.js";
import type { RunningAgent } from "./running-agents.js";

/** Creates the database `path` with the user's tables and an empty index. Throws if a running router cannot be read. */
export async function createWithOwnTables(
  path: string,
  restore: RestoreCluster,
  objects: ObjectStore,
  running: readonly RunningAgent[],
): Promise<OwnTables> {
  const { cluster } = restore;
  const usable = await findUsableRouters(running, cluster);
  // A generation is a number that every restore increases, so a source with a lower one has missed a restore.
  const storeGeneration = await newestGeneration(objects, cluster);
  const target = new NewDatabase(path, cluster); // Its file exists only once a source has been copied into it.

  // 1. Copy the checkpoint, unless its generation is lower than the routers', or they have all its writes. Damage is
  // reported, but does not prevent the rebuild.
  const { checkpointTables, damage } = await addLatestCheckpoint(target, restore, objects, storeGeneration, usable);

  // 2. Copy the routers. If they have missed a restore, they still have the rows that it reverted, so they are then
  // used only if the checkpoint was unusable.
  const haveMissedRestore = usable.routerGeneration < storeGeneration;
  const wasCheckpointCopied = target.exists;
  const skipsRouters = haveMissedRestore && wasCheckpointCopied;
  if (!skipsRouters) {
    // Routers with the same digest have the same rows, so one of them is enough.
    const routerByDigest = new Map(usable.newestRouters.map((it) => [it.userDataDigest, it]));
    for (const router of routerByDigest.values()) await addRouter(target, router);
  }

  // 3. If neither source was usable, the tables start empty.
  if (!target.exists) target.create(await schemaOfFirst(running));
  return summarize(path, checkpointTables, damage[0]);
}

/** Reports the row count of each user table that was kept, and the checkpoint's tables that the new database lacks. */
function summarize(path: string, checkpointTables: ReadonlySet<string>, damage: string | undefined): OwnTables {
  const { schema, tables } = describeImage(path);
  const userTables = parseSchema(schema.sql).tables.filter(({ name }) => !INDEX_TABLES.includes(name));
  const kept = Object.fromEntries(userTables.map(({ name }) => [name, tables[name]?.rows ?? 0]));
  const lost = [...checkpointTables].filter((name) => !INDEX_TABLES.includes(name) && !Object.hasOwn(tables, name));
  return damage === undefined ? { kept, lost } : { kept, lost, damage };
}

/** Leaves out the routers whose certificate was revoked, and those in a lower generation than the others. */
async function findUsableRouters(running: readonly RunningAgent[], cluster: string): Promise<UsableRouters> {
  const revoked = await revokedHostsOf(running, cluster);
  const revokedNodes = revokedSince(revoked);
  const trusted = running.filter(({ node }) => !revokedNodes.has(node));
  const routerGeneration = Math.max(0, ...trusted.map(({ generation }) => generation));
  const newestRouters = trusted.filter(({ generation }) => generation === routerGeneration);
  return { newestRouters, routerGeneration, revoked };
}

/**
 * Any router's schema, because the index needs its tables even if there is no usable source of rows. It is empty in a
 * dry run while no router is running.
 */
async function schemaOfFirst([router]: readonly RunningAgent[]): Promise<string> {
  return router === undefined ? "" : schemaAt(sqlReaderFor(router));
}

/** Returns a function that runs SQL queries on this router. */
function sqlReaderFor({ api }: RunningAgent): Select {
  const client = new PatinaClient(api);
  return async (...query) => select(client, ...query);
}

async function addRouter(target: NewDatabase, router: RunningAgent): Promise<void> {
  try {
    await target.add(sqlReaderFor(router));
  } catch (cause) {
    const { code, message } = asAppError(cause);
    throw new AppError(code, `cannot copy your own tables from ${router.name}: ${message}`, {
      cause,
      hint: "Nothing was changed. Run the command again. If that router's database is damaged, stop the router first.",
    });
  }
}

/**
 * The new database file, which is created on first use with that source's schema. Applied schema changes are rows too,
 * and are copied like the others, so a later source can still update the schema.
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
