/** Files of the map in the data directory: quarantined rows, rows being processed, and switches. */
import { join } from "node:path";
import { messageOf } from "@patina/base";
import { API } from "@patina/contract";
import { NOTHING_OFF, Quarantine, type QuarantinedRow, suspectsIn, type Switches } from "@patina/placement";
import { BackgroundFile } from "@patina/system";
import type { Logger } from "@patina/telemetry";
import { z } from "zod";
import { DirectoryWatch } from "./directory-watch.js";
import { Journal } from "./journal.js";
import { KeptFile, keptText } from "./kept-file.js";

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
/** Each entry is checked on its own. */
const quarantineFile = z.object({ rows: z.array(z.unknown()), suspects: z.array(z.unknown()) });
interface QuarantineFile {
  readonly rows: readonly unknown[];
  readonly suspects: readonly unknown[];
}

const SWITCHES_FILE = "switches.json";
/** How soon a changed quarantine is saved. */
const SAVE_AFTER_MS = 100;
/** The pause after the disk has refused it. */
const SAVE_AGAIN_AFTER_MS = 30_000;

export class RibFiles {
  readonly journal: Journal;
  readonly quarantine: Quarantine;
  readonly #log: Logger;
  readonly #quarantineFile: KeptFile<QuarantineFile>;
  /** Writes the same file while the router serves, so that no answer waits for the disk. */
  readonly #quarantineWriter: BackgroundFile;
  readonly #switchesFile: KeptFile<Switches>;
  readonly #onSwitched = new Set<() => Promise<void>>();
  readonly #watch: DirectoryWatch;
  #saving: NodeJS.Timeout | undefined;
  #switches = NOTHING_OFF;
  /** Resolves when the listeners have applied the switches. */
  #followed: Promise<unknown> = Promise.resolve();
  #complaint: string | undefined;

  constructor(dir: string, log: Logger) {
    this.#log = log;
    this.journal = new Journal(join(dir, "map-journal.json"));
    this.#quarantineFile = new KeptFile<QuarantineFile>(join(dir, "map-quarantine.json"), quarantineFile);
    this.#quarantineWriter = new BackgroundFile(this.#quarantineFile.path, (failure) => {
      if (failure !== undefined) this.#saveAgainLater(failure);
    });
    this.#switchesFile = new KeptFile<Switches>(join(dir, SWITCHES_FILE), API.setSwitches.body());
    this.quarantine = this.#readQuarantine();
    this.#watch = new DirectoryWatch(dir, () => this.#look(), SWITCHES_FILE);
    this.#look();
  }

  get switches(): Switches {
    return this.#switches;
  }

  /** Why the file of switches cannot be read; undefined if it can. */
  get complaint(): string | undefined {
    return this.#complaint;
  }

  onSwitched(listener: () => Promise<void>): void {
    this.#onSwitched.add(listener);
  }

  /** Resolves when the listeners have applied them. */
  async switch(switches: Switches): Promise<void> {
    this.#switchesFile.write(switches);
    await this.#adopt(switches);
  }

  /** Saved with a short delay, since rows often arrive in bursts. */
  saveQuarantine(): void {
    this.#saving ??= setTimeout(() => this.#saveNow(), SAVE_AFTER_MS);
  }

  async close(): Promise<void> {
    this.#watch.close();
    if (this.#saving !== undefined) this.#saveNow();
    this.journal.close();
    await this.#quarantineWriter.settled();
    clearTimeout(this.#saving);
  }

  #saveNow(): void {
    clearTimeout(this.#saving);
    this.#saving = undefined;
    this.#quarantineWriter.write(keptText(toFile(this.quarantine.list(), this.quarantine.suspects())));
  }

  /**
   * If the previous process ended while processing the rows of one app, they go into quarantine. If it processed several apps,
   * the cause is not known yet.
   */
  #readQuarantine(): Quarantine {
    const { rows, suspects } = this.#savedQuarantine();
    const { interrupted } = this.journal;
    if (interrupted.length > 0)
      this.#log.error(
        { rows: interrupted.slice(0, 10).map((entry) => entry.slice(0, 1000)) },
        "the process ended while it applied rows",
      );
    const alone = suspectsIn(interrupted);
    const quarantine = new Quarantine(rows, [...suspects, ...alone]);
    if (alone.length > 0) this.#saveBeforeServing(toFile(rows, [...suspects, ...alone]));
    return quarantine;
  }

  /** The valid entries of the file. The others are lost, and with them the last valid states of their rows. */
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

  /** Blocks, since the process may soon end again. */
  #saveBeforeServing(file: QuarantineFile): void {
    try {
      this.#quarantineFile.write(file);
    } catch (thrown) {
      this.#saveAgainLater(thrown);
    }
  }

  #saveAgainLater(err: unknown): void {
    this.#log.warn({ err }, "cannot save the quarantined rows yet");
    this.#saving ??= setTimeout(() => this.#saveNow(), SAVE_AGAIN_AFTER_MS);
  }

  #look(): void {
    const read = this.#readSwitches();
    // Not awaited: an error comes from processing a row, and must end the process.
    if (read !== undefined) void this.#adopt(read);
  }

  /** Undefined if the file has not changed, or cannot be read. */
  #readSwitches(): Switches | undefined {
    try {
      const read = this.#switchesFile.readIfChanged(NOTHING_OFF);
      this.#complaint = undefined;
      return read;
    } catch (thrown) {
      const complaint = messageOf(thrown);
      if (complaint !== this.#complaint)
        this.#log.error(
          { complaint },
          "cannot read the file of switches. Correct it: an agent that starts with it has nothing switched off",
        );
      this.#complaint = complaint;
      return undefined;
    }
  }

  async #adopt(switches: Switches): Promise<void> {
    if (JSON.stringify(switches) !== JSON.stringify(this.#switches)) {
      this.#switches = switches;
      this.#log.warn({ switches }, "switches changed");
      this.#followed = Promise.all([...this.#onSwitched].map((listener) => listener()));
    }
    await this.#followed;
  }
}

function toFile(rows: readonly QuarantinedRow[], suspects: readonly string[]): QuarantineFile {
  return { rows: rows.map((row) => ({ ...row, lastGood: toPlain(row.lastGood) })), suspects };
}

function toPlain(state: QuarantinedRow["lastGood"]): unknown {
  return state !== undefined && "highWater" in state ? { ...state, highWater: String(state.highWater) } : state;
}
