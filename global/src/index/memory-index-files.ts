/**
 * Manages the three files in a router's data directory that control its map (`MemoryIndex`), the in-memory table of
 * which regions run each app:
 * - `map-quarantine.json` lists the invalid index rows that are kept out of the map, each with its last valid state. It
 *   also lists "suspects", the rows that appear to have crashed the process.
 * - `map-journal.json` names the rows that are being applied right now, so that a crash can be traced to them.
 * - `switches.json` says what an operator has turned off at this router. It is reloaded when it changes.
 */
import { join } from "node:path";
import { messageOf } from "@patina/base";
import { API } from "@patina/contract";
import { NOTHING_OFF, type Switches } from "@patina/placement";
import type { Quarantine } from "@patina/router";
import type { Logger } from "@patina/telemetry";
import { DirectoryWatch } from "./directory-watch.ts";
import { Journal } from "./journal.ts";
import { JsonStateFile } from "./json-state-file.ts";
import { SavedQuarantine } from "./saved-quarantine.ts";

const SWITCHES_FILE = "switches.json";

export class RouterStateFiles {
  readonly journal: Journal;
  readonly quarantine: Quarantine;
  readonly #log: Logger;
  readonly #savedQuarantine: SavedQuarantine;
  readonly #switchesFile: JsonStateFile<Switches>;
  readonly #onSwitched = new Set<() => Promise<void>>();
  readonly #watch: DirectoryWatch;
  #switches = NOTHING_OFF;
  /** Resolves when the listeners have applied the switches. */
  #applied: Promise<unknown> = Promise.resolve();
  #switchesError: string | undefined;

  constructor(dir: string, log: Logger) {
    this.#log = log;
    this.journal = new Journal(join(dir, "map-journal.json"));
    this.#switchesFile = new JsonStateFile<Switches>(join(dir, SWITCHES_FILE), API.setSwitches.body());
    this.#savedQuarantine = new SavedQuarantine(dir, this.journal.interrupted, log);
    this.quarantine = this.#savedQuarantine.quarantine;
    this.#watch = new DirectoryWatch(dir, () => this.#reloadSwitches(), SWITCHES_FILE);
    this.#reloadSwitches();
  }

  get switches(): Switches {
    return this.#switches;
  }

  get switchesError(): string | undefined {
    return this.#switchesError;
  }

  onSwitched(listener: () => Promise<void>): void {
    this.#onSwitched.add(listener);
  }

  /** Saves new switches, and resolves when the listeners have applied them. */
  async setSwitches(switches: Switches): Promise<void> {
    this.#switchesFile.write(switches);
    await this.#applySwitches(switches);
  }

  /** Saves the quarantine after a short delay, because invalid rows often arrive in bursts. */
  saveQuarantineSoon(): void {
    this.#savedQuarantine.saveSoon();
  }

  async close(): Promise<void> {
    this.#watch.close();
    this.#savedQuarantine.flush();
    this.journal.close();
    await this.#savedQuarantine.close();
  }

  #reloadSwitches(): void {
    const changedSwitches = this.#readSwitches();
    // New switches make a listener rebuild the map. If a row makes that fail, the process must exit while the journal
    // still names the row, so the rejection is deliberately left unhandled.
    if (changedSwitches !== undefined) void this.#applySwitches(changedSwitches);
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

  async #applySwitches(switches: Switches): Promise<void> {
    if (JSON.stringify(switches) !== JSON.stringify(this.#switches)) {
      this.#switches = switches;
      this.#log.warn({ switches }, "switches changed");
      this.#applied = Promise.all([...this.#onSwitched].map((listener) => listener()));
    }
    await this.#applied;
  }
}
