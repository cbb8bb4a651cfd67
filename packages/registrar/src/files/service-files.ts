/**
 * The registrar's source for `--services`, which reads service definitions from the files in a directory. If a file
 * becomes invalid, its last valid services stay registered, so that a typo does not take them out of traffic. Those
 * definitions are saved, and so also survive a restart.
 */
import { readdirSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { messageOf } from "@patina/base";
import type { Listing, Source } from "../listing.js";
import type { StateLocation } from "../state-file.js";
import { joined } from "./definitions.js";
import { hclThread } from "./formats.js";
import { LastValidDefinitions, UNKNOWN_CONTENT } from "./last-valid-definitions.js";
import { type FileResult, NOTHING, readServiceFile } from "./read-service-file.js";

/**
 * The directory is polled, because a file system watch would not notice that the directory or a symbolic link was
 * replaced.
 */
const POLL_EVERY_MS = 1000;

export class ServiceFiles implements Source {
  readonly #dir: string;
  readonly #takesReports: boolean;
  readonly #hclProgram: URL | undefined;
  readonly #lastValid: LastValidDefinitions;
  /** The last scan's result for each file, by name. */
  #readings = new Map<string, FileResult>();
  #lastScan: Promise<unknown> = Promise.resolve();
  /** The result of the latest scan as text, whether the registrar or `watch` asked for it. */
  #lastResult = "";
  #onChanged: (() => void) | undefined;

  /**
   * `takesReports` says whether services can update TTL checks. Throws `config-invalid` if the saved state is
   * unreadable.
   */
  constructor(dir: string, place: StateLocation, takesReports: boolean, hclProgram?: URL) {
    this.#hclProgram = hclProgram;
    this.#dir = dir;
    this.#takesReports = takesReports;
    this.#lastValid = new LastValidDefinitions(place);
  }

  /** Scans run one at a time, so that an older result never overwrites a newer one. */
  async list(): Promise<Listing> {
    const listing = this.#lastScan.then(async () => this.#scan());
    this.#lastScan = listing.catch(messageOf).then((result) => this.#reportIfChanged(JSON.stringify(result)));
    return listing;
  }

  async watch(onChanged: () => void, signal: AbortSignal): Promise<void> {
    this.#onChanged = onChanged;
    while (!signal.aborted) {
      await this.list().catch(() => undefined); // The registrar is woken, and gets the error from its own call.
      await delay(POLL_EVERY_MS, undefined, { signal }).catch(() => undefined);
    }
  }

  /**
   * Compares a result with the latest scan of any caller. If `watch` compared only its own scans, a file could be
   * created, registered and deleted between two of them, and its deletion would go unnoticed.
   */
  #reportIfChanged(result: string): void {
    if (result !== this.#lastResult) this.#onChanged?.();
    this.#lastResult = result;
  }

  async #scan(): Promise<Listing> {
    const readings = new Map<string, FileResult>();
    const names = readdirSync(this.#dir).filter((name) => !name.startsWith("."));
    const thread = hclThread(this.#hclProgram);
    for (const name of names.sort())
      readings.set(name, await readServiceFile(join(this.#dir, name), this.#readings.get(name), thread));
    await thread.close();
    this.#readings = readings;

    const contents = this.#lastValid.update(readings);
    const byPath = new Map([...contents].map(([name, file]) => [join(this.#dir, name), file ?? NOTHING]));
    const { services, checks, problems } = joined(byPath, this.#takesReports);
    const readProblems = [...readings.values()].flatMap(({ problem }) => problem ?? []);
    const saveProblems = this.#lastValid.save();
    // If a file has been invalid ever since the first scan, any existing row might belong to it, and must be kept. The
    // exception is a service that an earlier run has saved, because that service's file is known.
    const hasUnknownContent = [...contents.values()].includes(UNKNOWN_CONTENT);
    return {
      services,
      checks,
      problems: [...readProblems, ...problems, ...saveProblems],
      mayHave: (id) => hasUnknownContent && !this.#lastValid.savedServiceIds.has(id),
    };
  }
}
