/** The identity of a database file: its cluster and generation, its node, and the id of its versions. */
import { existsSync } from "node:fs";
import { AppError, type ClusterId, type DbId, type NodeId } from "@patina/base";
import { Database } from "@patina/sqlite";
import { forgetLinks } from "../log/kept-links.js";
import { forgetPlace } from "../log/lineage.js";
import { FORMAT, readMeta, writeMeta } from "../tables/layout.js";

/**
 * Assigns a new file to this cluster, and refuses another cluster's file. Returns the file's generation, which a
 * restore may have changed.
 */
export function checkCluster(db: Database, cluster: ClusterId, path: string): number {
  const name = readMeta(db, "cluster");
  if (name === undefined) {
    db.transaction(() => {
      writeMeta(db, "format", String(FORMAT));
      writeMeta(db, "cluster", cluster.name);
      writeMeta(db, "generation", String(cluster.generation));
    })();
    return cluster.generation;
  }
  const format = Number(readMeta(db, "format"));
  if (format !== FORMAT) {
    db.close();
    throw new AppError("data-dir-foreign", `${path} is of format ${format}, and this release reads ${FORMAT}`, {
      hint: "Run the release that wrote it, or start the node in an empty directory.",
    });
  }
  if (name !== cluster.name) {
    db.close();
    throw new AppError("data-dir-foreign", `${path} belongs to cluster ${name}, not ${cluster.name}`, {
      hint: "Point this agent at its own data directory, or move the other one away.",
    });
  }
  return Number(readMeta(db, "generation"));
}

/** The file's database id. A new one, if the file is new, restored, or was another node's. */
export function adoptDbId(db: Database, node: NodeId, newDbId: () => DbId): DbId {
  const known = readMeta(db, "db");
  if (known !== undefined && readMeta(db, "node") === node) return known;
  const fresh = newDbId();
  db.transaction(() => nameDatabase(db, node, fresh))();
  return fresh;
}

/** Sets a database id that has no versions yet. Call it inside a transaction. */
export function nameDatabase(db: Database, node: NodeId, id: DbId): void {
  writeMeta(db, "node", node);
  writeMeta(db, "db", id);
  forgetLinks(db);
  forgetPlace(db);
}

/** The generation of the database at `path`; undefined if there is none, or if it was never opened. */
export function generationIn(path: string): number | undefined {
  if (!existsSync(path)) return undefined;
  const db = new Database(path, { readonly: true, fileMustExist: true });
  try {
    const hasMeta = db.prepare("SELECT 1 FROM sqlite_schema WHERE name = '_patina_meta'").get() !== undefined;
    const generation = hasMeta ? readMeta(db, "generation") : undefined;
    return generation === undefined ? undefined : Number(generation);
  } finally {
    db.close();
  }
}
