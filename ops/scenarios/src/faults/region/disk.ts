/** The disk of one agent: a small file system that can be filled, emptied, copied and put back to an older copy. */
import { existsSync } from "node:fs";
import { cp, mkdir, readdir, rm } from "node:fs/promises";
import { join } from "node:path";
import { type Holdings, Ranges } from "@patina/base";
import { Database } from "@patina/sqlite";
import { SmallDisk } from "@patina/testkit";

const MEGABYTES = 128;

export class Disk {
  readonly #dir: string;
  readonly #copy: string;
  readonly #space: SmallDisk;
  /** True while files are deleted or copied, so that nobody reads half a database. */
  #isChanging = false;

  /** `home` is the agent's directory. Works only in a sandbox. */
  constructor(home: string) {
    this.#dir = join(home, "disk");
    this.#copy = join(home, "older-copy");
    this.#space = new SmallDisk(this.#dir, MEGABYTES);
  }

  fill(): void {
    this.#space.fill();
  }

  freeSpace(): void {
    this.#space.clear();
  }

  /** Replaces the older copy by the present content. The agent must not be running. */
  async copy(): Promise<void> {
    await rm(this.#copy, { recursive: true, force: true });
    const node = join(this.#dir, "node");
    if (existsSync(node)) await cp(node, this.#copy, { recursive: true });
    else await mkdir(this.#copy);
  }

  /** The agent must not be running. */
  async empty(): Promise<void> {
    this.#isChanging = true;
    for (const name of await readdir(this.#dir)) await rm(join(this.#dir, name), { recursive: true });
    this.#isChanging = false;
  }

  /** The agent must not be running. */
  async putBack(): Promise<void> {
    await this.empty();
    this.#isChanging = true;
    await cp(this.#copy, join(this.#dir, "node"), { recursive: true });
    this.#isChanging = false;
  }

  /** The versions on this disk. None while it is being replaced, or has no database yet. */
  holdings(): Holdings {
    return this.#isChanging ? new Map() : holdingsIn(join(this.#dir, "node"));
  }

  /** The versions on the older copy of this disk. */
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
