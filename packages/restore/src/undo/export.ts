/**
 * Implements `patina checkpoint export`, which writes a checkpoint as a plain SQLite file that any tool can open. The
 * file has the schema's tables, indexes and views, but none of Patina's internal data, such as timestamps, members or
 * tokens.
 */
import { existsSync, rmSync, writeFileSync } from "node:fs";
import { resolve } from "node:path";
import { AppError, messageOf } from "@patina/base";
import type { Damaged } from "@patina/checkpoint";
import { Database } from "@patina/sqlite";
import { quoteName } from "@patina/database";
import { moveDurably, syncToDisk } from "@patina/system";
import { openStore, type StoreLocation } from "@patina/backup";
import { columnsOf } from "../rewrite/live-rows.ts";
import { openCheckpointDatabase, type Past } from "./past.ts";

export interface Export {
  readonly url: string;
  readonly keyFile: string | undefined;
  readonly credentials?: StoreLocation["credentials"];
  readonly cluster: string;
  /** A time, a checkpoint id, or `latest`. */
  readonly at: string;
  readonly file: string;
  readonly mayReplace: boolean;
  /** Called for each damaged checkpoint, before an older one is tried. */
  readonly onDamaged: (damaged: Damaged) => void;
}

export interface Exported {
  readonly cluster: string;
  readonly checkpoint: string;
  readonly takenAt: string;
  readonly file: string;
  readonly rows: Readonly<Record<string, number>>;
}

/**
 * Writes the file atomically, so it is either complete or unchanged after an interruption. Throws `file-exists`,
 * `store-failed`, or the errors of `openCheckpointDatabase`.
 */
export async function exportCheckpoint(request: Export): Promise<Exported> {
  const { url, keyFile, credentials, cluster, at, file, mayReplace, onDamaged } = request;
  assertFree(file, mayReplace);
  const objects = await openStore({ store: url, keyFile, credentials, cluster });
  const partialPath = `${resolve(file)}.part`;
  withWriteErrors(file, () => {
    rmSync(partialPath, { force: true });
    writeFileSync(partialPath, "", { flag: "wx", mode: 0o600 });
  });
  let past: Past | undefined;
  try {
    const opened = (past = await openCheckpointDatabase({ objects, cluster, which: at, onDamaged }));
    const rows = withWriteErrors(file, () => copy(opened, partialPath));
    withWriteErrors(file, () => syncToDisk(partialPath));
    // Check again, because the file may have appeared during the export.
    assertFree(file, mayReplace);
    withWriteErrors(file, () => moveDurably(partialPath, resolve(file)));
    const { id, takenAtMs } = past.manifest;
    return { cluster, checkpoint: id, takenAt: new Date(takenAtMs).toISOString(), file, rows };
  } finally {
    past?.db.close();
    rmSync(partialPath, { force: true });
  }
}

function assertFree(file: string, mayReplace: boolean): void {
  // If a leftover log exists, SQLite would apply it to the new database.
  const log = [`${file}-wal`, `${file}-journal`].find((path) => existsSync(path));
  if (log !== undefined)
    throw new AppError("file-exists", `${log} exists, so a program may be using ${file}`, {
      hint: "Name another file.",
    });
  if (!mayReplace && existsSync(file))
    throw new AppError("file-exists", `${file} exists`, { hint: "Name another file, or add --replace." });
}

/** Copies the user's tables, indexes and views into the file at `path`, and returns each table's row count. */
function copy({ db, schema }: Past, path: string): Record<string, number> {
  const define = (statements: readonly string[]): void => {
    const plain = new Database(path);
    try {
      plain.transaction(() => statements.forEach((sql) => plain.exec(sql)))();
    } finally {
      plain.close();
    }
  };
  define(schema.tables.map(({ createSql }) => createSql));
  db.prepare("ATTACH ? AS plain").run(path);
  const rows = schema.tables.map((table) => {
    const name = quoteName(table.name);
    const columns = columnsOf(table).map(quoteName).join();
    const { changes } = db.prepare(`INSERT INTO plain.${name} (${columns}) SELECT ${columns} FROM main.${name}`).run();
    return [table.name, changes] as const;
  });
  db.exec("DETACH plain");
  define([...schema.indexes, ...schema.views].map(({ sql }) => sql));
  return Object.fromEntries(rows);
}

function withWriteErrors<T>(file: string, work: () => T): T {
  try {
    return work();
  } catch (cause) {
    const hint = "Check that its directory exists, is writable and is not full.";
    throw new AppError("store-failed", `cannot write ${file}: ${messageOf(cause)}`, { cause, hint });
  }
}
