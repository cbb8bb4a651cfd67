/**
 * Keeps a router's quarantine in `map-quarantine.json`, so that it survives a restart. The quarantine lists the invalid
 * index rows that are kept out of the router's in-memory map, each with its last valid state (`lastGood`). It also
 * lists "suspects", the rows that appear to have crashed the process. `RibFiles` loads it at startup, and calls
 * `saveSoon` after each change.
 */
import { join } from "node:path";
import { messageOf } from "@patina/base";
import { Quarantine, type QuarantinedRow, suspectsIn } from "@patina/placement";
import { BackgroundFile } from "@patina/system";
import type { Logger } from "@patina/telemetry";
import { z } from "zod";
import { JsonStateFile, stateFileText } from "./json-state-file.js";

const route = z.object({
  region: z.string(),
  class: z.enum(["serving", "standby"]),
  generation: z.number(),
  highWater: z.string().transform(BigInt),
});
const regionState = z.object({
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
  lastGood: z.union([route, regionState]).optional(),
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
  readonly #quarantineFile: JsonStateFile<QuarantineFile>;
  /**
   * Writes the quarantine file in the background while the router is serving, so that no response waits for the disk.
   */
  readonly #quarantineWriter: BackgroundFile;
  #saveTimer: NodeJS.Timeout | undefined;

  /** `interrupted` names the rows that the previous process was applying when it exited. */
  constructor(dir: string, interrupted: readonly string[], log: Logger) {
    this.#log = log;
    this.#quarantineFile = new JsonStateFile<QuarantineFile>(join(dir, "map-quarantine.json"), quarantineFile);
    this.#quarantineWriter = new BackgroundFile(this.#quarantineFile.path, (failure) => {
      if (failure !== undefined) this.#saveAgainLater(failure);
    });
    this.quarantine = this.#load(interrupted);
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
    await this.#quarantineWriter.settled();
    // A failure of the last write has scheduled a retry.
    clearTimeout(this.#saveTimer);
  }

  #saveNow(): void {
    clearTimeout(this.#saveTimer);
    this.#saveTimer = undefined;
    this.#quarantineWriter.write(stateFileText(toFile(this.quarantine.list(), this.quarantine.suspects())));
  }

  /**
   * Loads the quarantine. If the previous process crashed while applying the rows of a single app, those rows become
   * suspects. If it was applying several apps, the culprit is not known yet.
   */
  #load(interrupted: readonly string[]): Quarantine {
    const { rows, suspects } = this.#readValidEntries();
    if (interrupted.length > 0)
      this.#log.error(
        { rows: interrupted.slice(0, 10).map((entry) => entry.slice(0, 1000)) },
        "the process ended while it applied rows",
      );
    const newSuspects = suspectsIn(interrupted);
    const quarantine = new Quarantine(rows, [...suspects, ...newSuspects]);
    if (newSuspects.length > 0) this.#saveBeforeServing(toFile(rows, [...suspects, ...newSuspects]));
    return quarantine;
  }

  /** Reads the file's valid entries. Invalid entries are dropped, which loses the last valid state of their rows. */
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

/** Converts a route's `highWater` to a string, because JSON cannot hold a bigint. */
function toPlain(state: QuarantinedRow["lastGood"]): unknown {
  return state !== undefined && "highWater" in state ? { ...state, highWater: String(state.highWater) } : state;
}
