/**
 * Lists, serves and dismisses the salvage files on an agent's host, for `patina salvage`. A salvage file holds rows
 * that a restore discarded. A file is "pending", and the agent reports it, until an operator replays or dismisses it.
 *
 * Each rollback by an operator begins a new numbered generation. If a rollback discarded the rows, the file's
 * `rollback` field has that number. The field is null for any other file, such as the rows of a rejected checkpoint,
 * or those that the agent acknowledged after the rollback's commit.
 */
import { createHash } from "node:crypto";
import { createReadStream } from "node:fs";
import { resolve } from "node:path";
import { Readable } from "node:stream";
import type { SalvageFile, SalvagePort, UnsavedRows } from "@patina/api";
import { AppError, messageOf } from "@patina/base";
import { writeDurably } from "@patina/system";
import { type PendingFile, findPendingFiles } from "./pending-files.ts";

/** Writes the files of a restore's reverted rows. */
interface Saver extends Pick<SalvagePort, "unsaved"> {
  untilSettled(): Promise<void>;
}

export class SalvageFiles implements SalvagePort {
  readonly #nodeDir: string;
  readonly #cluster: string;
  readonly #onDismissed: () => void;
  readonly #saver: Saver | undefined;
  /** Caches ids by path, because computing an id reads the whole file. `version` is the file's size and mtime. */
  readonly #ids = new Map<string, { readonly version: string; readonly id: string }>();

  constructor(nodeDir: string, cluster: string, onDismissed: () => void, saver?: Saver) {
    this.#nodeDir = resolve(nodeDir);
    this.#cluster = cluster;
    this.#onDismissed = onDismissed;
    this.#saver = saver;
  }

  /**
   * The problem to report for files whose rows no rollback reverted on purpose. They may hold acknowledged writes that nobody
   * meant to lose.
   */
  get fault(): string | undefined {
    const paths = findPendingFiles(this.#nodeDir).flatMap(({ path, rollback }) => (rollback === null ? [path] : []));
    if (paths.length === 0) return undefined;
    return `rows that the cluster may be missing were saved in ${paths.join(", ")}: ${this.#remedy("")}`;
  }

  /**
   * The reminder for files from a rollback. The operator reverted these rows on purpose, but may want some of them
   * back.
   */
  get reminder(): string | undefined {
    const rollbacks = findPendingFiles(this.#nodeDir).flatMap(({ rollback }) => rollback ?? []);
    const generations = [...new Set(rollbacks)].sort((a, b) => a - b);
    const saving = this.unsaved().flatMap(({ rollback, failure }) => (failure === undefined ? rollback : []));
    const texts = [
      ...(generations.length === 0 ? [] : [`rows were reverted when generation ${generations.join(" and ")} began`]),
      ...saving.map((generation) => `any rows that were reverted when generation ${generation} began are being saved`),
    ];
    if (texts.length === 0) return undefined;
    const flags = [...new Set([...generations, ...saving])].map((generation) => ` --rollback ${generation}`).join("");
    return `${texts.join(", and ")}: ${this.#remedy(flags)}`;
  }

  unsaved(): readonly UnsavedRows[] {
    return this.#saver?.unsaved() ?? [];
  }

  async list(): Promise<SalvageFile[]> {
    await this.#saver?.untilSettled();
    return (await this.#pendingFilesWithIds()).map((file) => {
      const { version: _, ...listed } = file;
      return listed;
    });
  }

  async read(id: string): Promise<ReadableStream<Uint8Array>> {
    return Readable.toWeb(createReadStream((await this.#find(id)).path)) as ReadableStream<Uint8Array>;
  }

  /**
   * Stops reporting a file, without deleting it. The marker `FILE.dismissed` records the file's size and mtime, so the
   * file becomes pending again if it is rewritten.
   */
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

  async #find(id: string): Promise<PendingFile> {
    const found = (await this.#pendingFilesWithIds()).find((file) => file.id === id);
    if (found !== undefined) return found;
    throw new AppError("salvage-unknown", `this agent has no salvage file ${id}`, {
      hint: "It was dismissed or has changed. Run the command again.",
    });
  }

  async #pendingFilesWithIds(): Promise<(PendingFile & SalvageFile)[]> {
    const files: (PendingFile & SalvageFile)[] = [];
    for (const file of findPendingFiles(this.#nodeDir)) {
      const { path, version } = file;
      const cached = this.#ids.get(path);
      const id = cached?.version === version ? cached.id : await salvageId(path);
      this.#ids.set(path, { version, id });
      files.push({ ...file, id });
    }
    return files;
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
