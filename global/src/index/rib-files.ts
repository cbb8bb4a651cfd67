/**
 * Manages the three files in a router's data directory that control its map (`Rib`), the in-memory table of which
 * regions run each app:
 * - `map-quarantine.json` lists the invalid index rows that are kept out of the map, each with its last valid state. It
 *   also lists "suspects", the rows that appear to have crashed the process.
 * - `map-journal.json` names the rows that are being applied right now, so that a crash can be traced to them.
 * - `switches.json` says what an operator has turned off at this router. It is reloaded when it changes.
 */
import { join } from "node:path";
import { messageOf } from "@patina/base";
import { API } from "@patina/contract";
import { NOTHING_OFF, Quarantine, type QuarantinedRow, suspectsIn, type Switches } from "@patina/placement";
import { BackgroundFile } from "@patina/system";
import type { Logger } from "@patina/telemetry";
import { z } from "zod";
import { DirectoryWatch } from "./directory-watch.js";
import { Journal } from "./journal.js";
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

const SWITCHES_FILE = "switches.json";
/** How soon a changed quarantine is saved. */
const SAVE_AFTER_MS = 100;
/** The delay before a failed save is retried. */
const SAVE_AGAIN_AFTER_MS = 30_000;

export class RibFiles {
  readonly journal: Journal;
  readonly quarantine: Quarantine;
  readonly #log: Logger;
  readonly #quarantineFile: JsonStateFile<QuarantineFile>;
  /**
   * Writes the quarantine file in the background while the router is serving, so that no response waits for the disk.
   */
  readonly #quarantineWriter: BackgroundFile;
  readonly #switchesFile: JsonStateFile<Switches>;
  readonly #onSwitched = new Set<() => Promise<void>>();
  readonly #watch: DirectoryWatch;
  #saveTimer: NodeJS.Timeout | undefined;
  #switches = NOTHING_OFF;
  /** Resolves when the listeners have applied the switches. */
  #applied: Promise<unknown> = Promise.resolve();
  #switchesError: string | undefined;

  constructor(dir: string, log: Logger) {
    this.#log = log;
    this.journal = new Journal(join(dir, "map-journal.json"));
    this.#quarantineFile = new JsonStateFile<QuarantineFile>(join(dir, "map-quarantine.json"), quarantineFile);
    this.#quarantineWriter = new BackgroundFile(this.#quarantineFile.path, (failure) => {
      if (failure !== undefined) this.#saveAgainLater(failure);
    });
    this.#switchesFile = new JsonStateFile<Switches>(join(dir, SWITCHES_FILE), API.setSwitches.body());
    this.quarantine = this.#readQuarantine();
    this.#watch = new DirectoryWatch(dir, () => this.#reloadSwitches(), SWITCHES_FILE);
    this.#reloadSwitches();
  }

  get switches(): Switches {
    return this.#switches;
  }

  /** Why the switches file cannot be read, or undefined if it can. */
  get complaint(): string | undefined {
    return this.#switchesError;
  }

  onSwitched(listener: () => Promise<void>): void {
    this.#onSwitched.add(listener);
  }

  /** Saves new switches, and resolves when the listeners have applied them. */
  async switch(switches: Switches): Promise<void> {
    this.#switchesFile.write(switches);
    await this.#adopt(switches);
  }

  /** Saves the quarantine after a short delay, because invalid rows often arrive in bursts. */
  saveQuarantine(): void {
    this.#saveTimer ??= setTimeout(() => this.#saveNow(), SAVE_AFTER_MS);
  }

  async close(): Promise<void> {
    this.#watch.close();
    if (this.#saveTimer !== undefined) this.#saveNow();
    this.journal.close();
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
  #readQuarantine(): Quarantine {
    const { rows, suspects } = this.#savedQuarantine();
    const { interrupted } = this.journal;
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
  #savedQuarantine(): { readonly rows: readonly QuarantinedRow[]; readonly suspects: readonly string[] } {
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

  #reloadSwitches(): void {
    const changedSwitches = this.#readSwitches();
    // The promise is deliberately left unhandled: an error here comes from applying a row, and must make the process
    // exit.
    if (changedSwitches !== undefined) void this.#adopt(changedSwitches);
  }

  /** Undefined if the file has not changed, or cannot be read. */
  #readSwitches(): Switches | undefined {
    try {
      const changedSwitches = this.#switchesFile.readIfChanged(NOTHING_OFF);
      this.#switchesError = undefined;
      return changedSwitches;
    } catch (thrown) {
      const complaint = messageOf(thrown);
      if (complaint !== this.#switchesError)
        this.#log.error(
          { complaint },
          "cannot read the switches file. Correct it, or nothing will be switched off after the next start",
        );
      this.#switchesError = complaint;
      return undefined;
    }
  }

  async #adopt(switches: Switches): Promise<void> {
    if (JSON.stringify(switches) !== JSON.stringify(this.#switches)) {
      this.#switches = switches;
      this.#log.warn({ switches }, "switches changed");
      this.#applied = Promise.all([...this.#onSwitched].map((listener) => listener()));
    }
    await this.#applied;
  }
}

function toFile(rows: readonly QuarantinedRow[], suspects: readonly string[]): QuarantineFile {
  return { rows: rows.map((row) => ({ ...row, lastGood: toPlain(row.lastGood) })), suspects };
}

/** Converts a route's `highWater` to a string, because JSON cannot hold a bigint. */
function toPlain(state: QuarantinedRow["lastGood"]): unknown {
  return state !== undefined && "highWater" in state ? { ...state, highWater: String(state.highWater) } : state;
}
