/**
 * Stores for tests, each on files of its own. The files are in memory if the machine allows it, since these tests check
 * logic, not disks.
 */
import { existsSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { must } from "@patina/base";
import { Database } from "@patina/sqlite";
import { scrub } from "../check/scrub.ts";
import { ReplicatedDatabase } from "../replicated-database.ts";
import type { DatabaseOptions } from "../database-options.ts";

/** tmpfs is ten times faster here, and the same to SQLite. Its files need not survive a crash. */
const MEMORY = "/dev/shm";

export class Scratch {
  readonly dir: string;
  #stores = 0;

  constructor(name: string, isOnDisk = false) {
    const home = !isOnDisk && existsSync(MEMORY) ? MEMORY : tmpdir();
    this.dir = mkdtempSync(join(home, `patina-${name}-`));
  }

  /** An unused path. */
  newPath(): string {
    return join(this.dir, `${this.#stores++}.db`);
  }

  remove(): void {
    rmSync(this.dir, { recursive: true, force: true });
  }
}

const nodeIdOf = (n: number): string => n.toString(16).padStart(32, "0");
export const dbIdOf = (n: number): string => n.toString(16).padStart(16, "d");

export function openTestDatabase(
  path: string,
  node: number,
  schemaSql: string,
  more: Partial<DatabaseOptions> = {},
): ReplicatedDatabase {
  return new ReplicatedDatabase({
    path,
    cluster: { name: "iad", generation: 1 },
    node: nodeIdOf(node),
    newDbId: () => dbIdOf(node),
    schemaSql,
    ...more,
  });
}

/** The findings of a scrub of the file at `path` as text; empty if there are none. */
export function scrubbed(path: string): string {
  const db = new Database(path);
  try {
    return scrub(db)
      .map((finding) => JSON.stringify(finding))
      .join("; ");
  } finally {
    db.close();
  }
}

/** The nodes of a test, each with a file of its own, numbered from 1. */
export class ScratchNodes {
  readonly #scratch: Scratch;
  #open: { readonly database: ReplicatedDatabase; readonly path: string; readonly schemaSql: string }[] = [];

  constructor(name: string) {
    this.#scratch = new Scratch(name);
  }

  open(schemaSql: string): ReplicatedDatabase {
    const path = this.#scratch.newPath();
    const database = openTestDatabase(path, this.#open.length + 1, schemaSql);
    this.#open.push({ database, path, schemaSql });
    return database;
  }

  /** Closes the node and opens it again, with another schema if one is given. */
  reopened(database: ReplicatedDatabase, schemaSql?: string): ReplicatedDatabase {
    const at = this.#open.findIndex((it) => it.database === database);
    const before = must(this.#open[at], "an open store");
    database.close();
    const shipped = schemaSql ?? before.schemaSql;
    const again = openTestDatabase(before.path, at + 1, shipped);
    this.#open[at] = { database: again, path: before.path, schemaSql: shipped };
    return again;
  }

  /** An unused path, for files that are not a node's. */
  newPath(): string {
    return this.#scratch.newPath();
  }

  /** Call it after each test. Throws the findings of a scrub, so no test can leave damaged rows. */
  end(): void {
    const findings = this.#open.map(({ path }) => scrubbed(path)).join("");
    for (const { database } of this.#open) database.close();
    this.#open = [];
    if (findings !== "") throw new Error(`scrub found ${findings}`);
  }

  remove(): void {
    this.#scratch.remove();
  }
}
