/**
 * Finds and serves the salvage files on an agent's host, for `patina salvage`. A salvage file holds rows that were
 * saved when a restore discarded them. The agent reports each file until an operator has replayed or dismissed it.
 *
 *   NODE_DIR/state.abandoned-N.ndjson                   rows of a database that an earlier release abandoned
 *   NODE_DIR.replaced-by-generation-N/salvage.ndjson    rows that an operator's rollback reverted
 *   NODE_DIR/salvage.refused-ID.ndjson                  rows of a checkpoint that a restore rejected
 *   FILE.dismissed                                      the size and time of FILE when it was dismissed
 */
import { createHash } from "node:crypto";
import { createReadStream, readdirSync, readFileSync, statSync } from "node:fs";
import { basename, dirname, join, resolve } from "node:path";
import { Readable } from "node:stream";
import type { SalvageFile, SalvagePort } from "@patina/api";
import { AppError, messageOf } from "@patina/base";
import { writeDurably } from "@patina/system";

interface Found extends Omit<SalvageFile, "id"> {
  /** The file's size and modification time, which change if it is rewritten. */
  readonly version: string;
}

const SALVAGE_FILE = /^(salvage|state\.).*\.ndjson$/;
const REPLACED = ".replaced-by-generation-";

export class SalvageFiles implements SalvagePort {
  readonly #nodeDir: string;
  readonly #cluster: string;
  readonly #onDismissed: () => void;
  /** Caches each file's id by its path, because computing an id reads the whole file. */
  readonly #ids = new Map<string, { readonly version: string; readonly id: string }>();

  constructor(nodeDir: string, cluster: string, onDismissed: () => void) {
    this.#nodeDir = resolve(nodeDir);
    this.#cluster = cluster;
    this.#onDismissed = onDismissed;
  }

  /**
   * The problem to report for files that do not come from a rollback. They may hold acknowledged writes that nobody
   * meant to lose.
   */
  get fault(): string | undefined {
    const paths = this.#pending().flatMap(({ path, rollback }) => (rollback === null ? [path] : []));
    if (paths.length === 0) return undefined;
    return `rows that the cluster may be missing were saved in ${paths.join(", ")}: ${this.#remedy("")}`;
  }

  /**
   * The reminder for files from a rollback. The operator reverted these rows on purpose, but may want some of them
   * back.
   */
  get reminder(): string | undefined {
    const generations = [...new Set(this.#pending().flatMap(({ rollback }) => rollback ?? []))].sort((a, b) => a - b);
    if (generations.length === 0) return undefined;
    return `rows were reverted when generation ${generations.join(" and ")} began: ${this.#remedy(generations.map((it) => ` --rollback ${it}`).join(""))}`;
  }

  async list(): Promise<SalvageFile[]> {
    return (await this.#identified()).map(({ id, path, bytes, rollback }) => ({ id, path, bytes, rollback }));
  }

  async read(id: string): Promise<ReadableStream<Uint8Array>> {
    return Readable.toWeb(createReadStream((await this.#find(id)).path)) as ReadableStream<Uint8Array>;
  }

  async dismiss(id: string): Promise<void> {
    const { path, version } = await this.#find(id);
    try {
      writeDurably(`${path}.dismissed`, version);
    } catch (cause) {
      const hint = "Check that the disk is writable and is not full.";
      throw new AppError("store-failed", `cannot dismiss ${path}: ${messageOf(cause)}`, { cause, hint });
    }
    this.#onDismissed();
  }

  #remedy(flag: string): string {
    return `see \`patina salvage list --region ${this.#cluster}${flag}\`, then \`replay\` or \`dismiss\` them`;
  }

  async #find(id: string): Promise<Found> {
    const found = (await this.#identified()).find((file) => file.id === id);
    if (found !== undefined) return found;
    throw new AppError("salvage-unknown", `this agent has no salvage file ${id}`, {
      hint: "It was dismissed or has changed. Run the command again.",
    });
  }

  async #identified(): Promise<(Found & SalvageFile)[]> {
    const files: (Found & SalvageFile)[] = [];
    for (const file of this.#pending()) {
      const { path, version } = file;
      const known = this.#ids.get(path);
      const id = known?.version === version ? known.id : await salvageId(path);
      this.#ids.set(path, { version, id });
      files.push({ ...file, id });
    }
    return files;
  }

  /** Lists the files that have not been dismissed. It runs every second, so it does not read their content. */
  #pending(): Found[] {
    const parentDir = dirname(this.#nodeDir);
    const prefix = basename(this.#nodeDir) + REPLACED;
    const replacedDirs = (unlessUnreadable(() => readdirSync(parentDir)) ?? []).filter((name) =>
      name.startsWith(prefix),
    );
    return [
      ...pendingIn(this.#nodeDir, null),
      ...replacedDirs.flatMap((name) =>
        // The number after the prefix is the generation that replaced this directory.
        pendingIn(join(parentDir, name), Number.parseInt(name.slice(prefix.length), 10) || null),
      ),
    ];
  }
}

/**
 * Lists the pending files in one directory. Only `salvage.ndjson` belongs to the rollback to `generation`. Other files
 * were already there when the directory was moved aside, and still count as a problem.
 */
function pendingIn(dir: string, generation: number | null): Found[] {
  const names = (unlessUnreadable(() => readdirSync(dir)) ?? []).filter((name) => SALVAGE_FILE.test(name));
  return names.flatMap((name) => {
    const path = join(dir, name);
    const stats = unlessUnreadable(() => statSync(path));
    if (stats === undefined || !stats.isFile() || stats.size === 0) return [];
    const version = `${stats.size} ${stats.mtime.toISOString()}\n`;
    if (unlessUnreadable(() => readFileSync(`${path}.dismissed`, "utf8")) === version) return [];
    return [{ path, version, bytes: stats.size, rollback: name === "salvage.ndjson" ? generation : null }];
  });
}

function unlessUnreadable<T>(read: () => T): T | undefined {
  try {
    return read();
  } catch {
    return undefined; // Operators delete old directories at any time, and the agent may not be allowed to list their parent.
  }
}

/** Returns a file's id, which is the SHA-256 of its content. Throws `store-failed` if the file cannot be read. */
export async function salvageId(path: string): Promise<string> {
  const hash = createHash("sha256");
  try {
    for await (const chunk of createReadStream(path)) hash.update(chunk as Buffer);
  } catch (cause) {
    const hint = "Check the file's owner and permissions.";
    throw new AppError("store-failed", `cannot read ${path}: ${messageOf(cause)}`, { cause, hint });
  }
  return hash.digest("hex");
}
