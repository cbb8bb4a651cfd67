/**
 * Preserves the user's global tables, such as feature flags, when an operator rebuilds the global index of apps. The
 * regions can supply the index again, but they do not have the user's tables. This file therefore copies those tables
 * from two sources: the latest backup (checkpoint), and the running global agents (routers).
 */
import { PatinaClient } from "@patina/api/client";
import { revocationTimesByNode } from "@patina/backup";
import { AppError, asAppError } from "@patina/base";
import { highestGenerationInUse, type ObjectStore } from "@patina/checkpoint";
import { copyTables, createImage, describeImage, parseSchema, schemaAt, type Select } from "@patina/database";
import { INDEX_TABLES } from "@patina/router";
import { newNodeId } from "@patina/system";
import { select } from "../rewrite/exact-query.ts";
import { addLatestCheckpoint, type UsableRouters } from "./checkpoint-rows.ts";
import type { OwnTables, RestoreCluster } from "./request.ts";
import type { RunningAgent } from "./running-agents.ts";
import type { Survey } from "./survey.ts";

/** Creates the database `path` with the user's tables and an empty index. Throws if copying from a router fails. */
export async function createWithOwnTables(
  path: string,
  restore: RestoreCluster,
  objects: ObjectStore,
  survey: Survey,
): Promise<OwnTables> {
  const { cluster } = restore;
  const usable = findUsableRouters(survey);
  // Each restore increases the generation. If the store is at 4 and the routers are at 3, they have missed a restore.
  const storeGeneration = await highestGenerationInUse(objects, cluster);
  const target = new NewDatabase(path, cluster); // The file is not created yet.

  // 1. Copy the checkpoint's rows, if it has writes that the routers lack. A damaged checkpoint does not stop the
  //    rebuild, and is only reported.
  const { checkpointTables, damage } = await addLatestCheckpoint(target, restore, objects, storeGeneration, usable);

  // 2. Copy the routers' rows. Routers that have missed a restore would bring back the writes that the restore
  //    reverted. Such routers are used only if step 1 copied nothing.
  const haveMissedRestore = usable.routerGeneration < storeGeneration;
  const wasCheckpointCopied = target.exists;
  const skipsRouters = haveMissedRestore && wasCheckpointCopied;
  if (!skipsRouters) {
    // Routers with the same digest have the same rows, so one of them is enough.
    const routerByDigest = new Map(usable.newestRouters.map((it) => [it.userDataDigest, it]));
    for (const router of routerByDigest.values()) await addRouter(target, router);
  }

  // 3. If neither source was usable, the tables start empty.
  if (!target.exists) target.create(await schemaOfFirst(survey.running));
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

/**
 * Returns the routers to copy from: among those whose certificate is not revoked, all that have the highest generation.
 */
function findUsableRouters({ running, revoked }: Survey): UsableRouters {
  const revokedNodes = revocationTimesByNode(revoked);
  const trusted = running.filter(({ node }) => !revokedNodes.has(node));
  const routerGeneration = Math.max(0, ...trusted.map(({ generation }) => generation));
  const newestRouters = trusted.filter(({ generation }) => generation === routerGeneration);
  return { newestRouters, routerGeneration, revoked };
}

/**
 * Returns the first router's schema, because the new database needs its tables even if there are no rows to copy.
 * Returns an empty schema if no router is running, which a dry run allows.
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
 * The database into which the sources are merged. The first `add` creates the file with its source's schema. A later
 * source can still update that schema, because schema changes are stored as rows, and are copied too.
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
