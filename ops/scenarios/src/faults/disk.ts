/** The versions on one agent's disk, and on an older copy of it. All work is synchronous, so that nobody reads half a database. */
import { cpSync, existsSync, mkdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { type Holdings, Ranges } from "@patina/base";
import { Database } from "@patina/sqlite";
import type { Host } from "@patina/testkit";

/** The agent must not be running while its disk is copied or changed. */
export class Disk {
  readonly #host: Host;
  readonly #copy: string;

  constructor(host: Host) {
    this.#host = host;
    this.#copy = join(host.dir, "older-copy");
  }

  /** Replaces the older copy by the present content. */
  copy(): void {
    rmSync(this.#copy, { recursive: true, force: true });
    if (existsSync(this.#host.nodeDir)) cpSync(this.#host.nodeDir, this.#copy, { recursive: true });
    else mkdirSync(this.#copy);
  }

  empty(): void {
    this.#host.emptyDisk();
  }

  putBack(): void {
    this.empty();
    cpSync(this.#copy, this.#host.nodeDir, { recursive: true });
  }

  holdings(): Holdings {
    return holdingsIn(this.#host.nodeDir);
  }

  copiedHoldings(): Holdings {
    return holdingsIn(this.#copy);
  }
}

function holdingsIn(nodeDir: string): Holdings {
  const path = join(nodeDir, "state.db");
  if (!existsSync(path)) return new Map();
  const database = new Database(path, { readonly: true });
  try {
    const exists = database.prepare("SELECT 1 FROM sqlite_schema WHERE name = '_patina_origins'").get();
    if (exists === undefined) return new Map(); // The agent has only begun to create its database.
    const rows = database.prepare("SELECT origin, head, gaps FROM _patina_origins").raw().all() as [
      string,
      number,
      string,
    ][];
    return new Map(rows.map(([origin, head, gaps]) => [origin, { head, gaps: Ranges.parse(gaps) }]));
  } finally {
    database.close();
  }
}
