/**
 * Remembers across restarts which rows of the global index (the list of which apps run where) a router must not use.
 * `map-quarantine.json` has two lists:
 *
 * - `rows` are invalid rows, each with its last valid value (`lastGood`). If the row for `web` in `iad` is damaged, the
 *   router keeps answering from that value, which the database no longer has.
 * - `suspects` identify the rows that the router was applying when it crashed, so that they cannot cause a crash loop.
 */
import { join } from "node:path";
import { messageOf } from "@patina/base";
import { Quarantine, type QuarantinedRow, suspectsIn } from "@patina/router";
import { BackgroundFile } from "@patina/system";
import type { Logger } from "@patina/telemetry";
import { z } from "zod";
import { JsonStateFile, stateFileText } from "./json-state-file.ts";

/** The value of a row which says that an app runs in a region. */
const appRowValue = z.object({
  region: z.string(),
  class: z.enum(["serving", "standby"]),
  generation: z.number(),
  highWater: z.string().transform(BigInt),
});
const heartbeatRowValue = z.object({
  region: z.string(),
  generation: z.number(),
  heartbeatMs: z.number(),
  apis: z.array(z.string()),
  apps: z.number().default(0),
  location: z.object({ lat: z.number(), lon: z.number() }).optional(),
});
const quarantinedRow = z.object({
  table: z.string(),
  app: z.string().optional(),
  region: z.string(),
  reason: z.string(),
  state: z.string(),
  origin: z.string(),
  sinceMs: z.number(),
  lastGood: z.union([appRowValue, heartbeatRowValue]).optional(),
});
/** The entries are validated individually later, so that one bad entry does not invalidate the whole file. */
const quarantineFile = z.object({ rows: z.array(z.unknown()), suspects: z.array(z.unknown()) });
interface QuarantineFile {
  readonly rows: readonly unknown[];
  readonly suspects: readonly unknown[];
}

/** How soon a changed quarantine is saved. */
const SAVE_AFTER_MS = 100;

/** The delay before a failed save is retried. */
const SAVE_AGAIN_AFTER_MS = 30_000;

export class SavedQuarantine {
  readonly quarantine: Quarantine;
  readonly #log: Logger;
  /** Reads and writes the file synchronously, which is done only at startup. */
  readonly #quarantineFile: JsonStateFile<QuarantineFile>;
  /**
   * Writes the quarantine file in the background while the router is serving, so that no response waits for the disk.
   */
  readonly #backgroundWriter: BackgroundFile;
  #saveTimer: NodeJS.Timeout | undefined;

  /** `rowsAtCrash` names the rows that the previous process was applying when it exited. */
  constructor(dir: string, rowsAtCrash: readonly string[], log: Logger) {
    this.#log = log;
    this.#quarantineFile = new JsonStateFile<QuarantineFile>(join(dir, "map-quarantine.json"), quarantineFile);
    this.#backgroundWriter = new BackgroundFile(this.#quarantineFile.path, (failure) => {
      if (failure !== undefined) this.#saveAgainLater(failure);
    });
    this.quarantine = this.#load(rowsAtCrash);
  }

  saveSoon(): void {
    this.#saveTimer ??= setTimeout(() => this.#saveNow(), SAVE_AFTER_MS);
  }

  /** Starts a scheduled save right now. */
  flush(): void {
    if (this.#saveTimer !== undefined) this.#saveNow();
  }

  /** Waits for the last write. Call `flush` first. */
  async close(): Promise<void> {
    await this.#backgroundWriter.settled();
    // A failure of the last write has scheduled a retry.
    clearTimeout(this.#saveTimer);
  }

  #saveNow(): void {
    clearTimeout(this.#saveTimer);
    this.#saveTimer = undefined;
    this.#backgroundWriter.write(stateFileText(toFile(this.quarantine.list(), this.quarantine.suspects())));
  }

  /**
   * Loads the quarantine. If the previous process crashed while applying the rows of a single app, those rows become
   * suspects. If it was applying several apps, the culprit is not known yet.
   */
  #load(rowsAtCrash: readonly string[]): Quarantine {
    const { rows, suspects } = this.#readValidEntries();
    if (rowsAtCrash.length > 0)
      this.#log.error(
        { rows: rowsAtCrash.slice(0, 10).map((entry) => entry.slice(0, 1000)) },
        "the process ended while it applied rows",
      );
    const newSuspects = suspectsIn(rowsAtCrash);
    const allSuspects = [...suspects, ...newSuspects];
    const quarantine = new Quarantine(rows, allSuspects);
    if (newSuspects.length > 0) this.#saveBeforeServing(toFile(rows, allSuspects));
    return quarantine;
  }

  /** Reads the file's valid entries. Invalid entries are dropped, which loses the last valid value of their rows. */
  #readValidEntries(): { readonly rows: readonly QuarantinedRow[]; readonly suspects: readonly string[] } {
    const nothing = { rows: [], suspects: [] };
    let saved: QuarantineFile;
    try {
      saved = this.#quarantineFile.readIfChanged(nothing) ?? nothing;
    } catch (thrown) {
      this.#log.error(
        { reason: messageOf(thrown) },
        "cannot read the saved quarantined rows: all rows are checked again",
      );
      return nothing;
    }
    const rows = saved.rows.flatMap((row) => (quarantinedRow.safeParse(row).data as QuarantinedRow | undefined) ?? []);
    const lost = saved.rows.length - rows.length;
    if (lost > 0) this.#log.error({ lost }, "some saved quarantined rows are invalid: these rows are checked again");
    return { rows, suspects: saved.suspects.filter((state) => typeof state === "string") };
  }

  /** Saves synchronously, because the process may be about to crash again. */
  #saveBeforeServing(file: QuarantineFile): void {
    try {
      this.#quarantineFile.write(file);
    } catch (thrown) {
      this.#saveAgainLater(thrown);
    }
  }

  #saveAgainLater(err: unknown): void {
    this.#log.warn({ err }, "cannot save the quarantined rows yet");
    this.#saveTimer ??= setTimeout(() => this.#saveNow(), SAVE_AGAIN_AFTER_MS);
  }
}

function toFile(rows: readonly QuarantinedRow[], suspects: readonly string[]): QuarantineFile {
  return { rows: rows.map((row) => ({ ...row, lastGood: toPlain(row.lastGood) })), suspects };
}

/** Converts an app row's timestamp, `highWater`, to a string, because JSON cannot hold a bigint. */
function toPlain(state: QuarantinedRow["lastGood"]): unknown {
  return state !== undefined && "highWater" in state ? { ...state, highWater: String(state.highWater) } : state;
}
