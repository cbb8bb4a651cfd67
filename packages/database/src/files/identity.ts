/**
 * Reads and assigns the identity that is stored in a database file: its cluster, its generation (which increases with
 * each restore), its node and its database id. The node and the database id together form the origin under which the
 * file numbers its transactions. The identity is checked whenever the file is opened, so that an agent neither uses
 * another cluster's data nor reuses another writer's numbers.
 */
import { existsSync } from "node:fs";
import { AppError, type ClusterId, type DbId, type NodeId } from "@patina/base";
import { Database } from "@patina/sqlite";
import { forgetLinks } from "../log/kept-links.ts";
import { forgetLocation } from "../log/lineage.ts";
import { FORMAT, readMeta, writeMeta } from "../tables/layout.ts";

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

/** Returns the file's database id. A file that is new, restored or taken from another node is first given a new id. */
export function adoptDbId(db: Database, node: NodeId, newDbId: () => DbId): DbId {
  const storedId = readMeta(db, "db");
  if (storedId !== undefined && readMeta(db, "node") === node) return storedId;
  const newId = newDbId();
  db.transaction(() => nameDatabase(db, node, newId))();
  return newId;
}

/** Sets a database id that has no versions yet. Call it inside a transaction. */
export function nameDatabase(db: Database, node: NodeId, id: DbId): void {
  writeMeta(db, "node", node);
  writeMeta(db, "db", id);
  // The hash chain and the recorded location, which both serve to detect clones, belong to the previous id.
  forgetLinks(db);
  forgetLocation(db);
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
