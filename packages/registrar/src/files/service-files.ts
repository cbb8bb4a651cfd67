/**
 * With `--services DIR`, the registrar keeps one row in Patina for each service that the directory's files define.
 * `watch` wakes the registrar when the files change, and the registrar then calls `list`.
 *
 * If a file becomes invalid, its last valid services stay registered, so that a typo does not take them out of traffic.
 * Those definitions are saved, and so also survive a restart.
 */
import { readdirSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { messageOf } from "@patina/base";
import type { Listing, Source } from "../listing.ts";
import type { StateLocation } from "../state-file.ts";
import { mergeDefinitions } from "./definitions.ts";
import { hclThread } from "./formats.ts";
import { LastValidDefinitions, UNKNOWN_CONTENT } from "./last-valid-definitions.ts";
import { type FileResult, NOTHING, readServiceFile } from "./read-service-file.ts";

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
   * `place` says where the last valid definitions are saved, and `takesReports` whether services can update TTL checks.
   * Throws `config-invalid` if the saved state is unreadable.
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
    const { services, checks, problems } = mergeDefinitions(byPath, this.#takesReports);
    const readProblems = [...readings.values()].flatMap(({ problem }) => problem ?? []);
    const saveProblems = this.#lastValid.save();
    // The registrar deletes the row of an unlisted service, unless `mayHave` returns true. If a file has been invalid
    // since the first scan, any row might belong to it, except those whose file an earlier run has recorded.
    const hasUnknownContent = [...contents.values()].includes(UNKNOWN_CONTENT);
    return {
      services,
      checks,
      problems: [...readProblems, ...problems, ...saveProblems],
      mayHave: (id) => hasUnknownContent && !this.#lastValid.savedServiceIds.has(id),
    };
  }
}
