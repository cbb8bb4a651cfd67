/**
 * Remembers the last valid definitions of each service file, so that a typo does not take the file's services out of
 * traffic. `ServiceFiles` passes in each scan of the directory. The definitions are saved, and so survive a restart.
 *
 * Suppose that `web.json` has a syntax error. What is used in its place depends on its past:
 *
 * - It was valid before: its last valid definitions.
 * - It was added after the first scan: `NOTHING`, because it cannot have registered any service yet.
 * - It has been invalid since the very first scan: `UNKNOWN_CONTENT`. Services that are already registered (as rows in
 *   the database) might have come from it.
 */
import { StateFile, type StateLocation } from "../state-file.ts";
import type { Definitions } from "./definitions.ts";
import { type FileResult, NOTHING } from "./read-service-file.ts";

export const UNKNOWN_CONTENT = null;
type FileContent = Definitions | typeof UNKNOWN_CONTENT;
type ContentByName = ReadonlyMap<string, FileContent>;

export class LastValidDefinitions {
  /** The ids of the services that an earlier run has saved. */
  readonly savedServiceIds: ReadonlySet<string>;
  readonly #stateFile: StateFile<[string, FileContent][]>;
  /** Undefined before the first scan, unless an earlier run has saved its state. */
  #contents: ContentByName | undefined;

  /** Throws `config-invalid` if the saved state is unreadable. */
  constructor(place: StateLocation) {
    this.#stateFile = new StateFile(place, "files");
    const saved = this.#stateFile.read();
    this.#contents = saved && new Map(saved);
    this.savedServiceIds = new Set(saved?.flatMap(([, file]) => file?.services.map(({ id }) => id) ?? []));
  }

  /** Returns the definitions to use for each file of a scan: its current ones, or else its last valid ones. */
  update(readings: ReadonlyMap<string, FileResult>): ContentByName {
    this.#contents = new Map([...readings].map(([name, reading]) => [name, this.#choose(name, reading)]));
    return this.#contents;
  }

  #choose(name: string, { definitions, isMistake }: FileResult): FileContent {
    if (definitions !== undefined) return definitions;
    const isFirstScan = this.#contents === undefined;
    const previous = this.#contents?.get(name);
    const hasUnknownPast = isFirstScan || previous === UNKNOWN_CONTENT;
    // `isMistake` tells an invalid or unreadable file, whose content stays unknown, from one that defines nothing.
    if (hasUnknownPast) return isMistake === true ? UNKNOWN_CONTENT : NOTHING;
    // A file that first appears in a later scan cannot have any rows yet.
    return previous ?? NOTHING;
  }

  /** Saves the last valid definitions. A failure is returned as a problem. */
  save(): string[] {
    try {
      this.#stateFile.write([...(this.#contents ?? [])]);
      return [];
    } catch (thrown) {
      // Use only the code, because the message names a different temporary file each time.
      const { code = "it fails" } = thrown as NodeJS.ErrnoException;
      return [
        `cannot write ${this.#stateFile.path} (${code}), so a restart forgets which rows a file has: set --state`,
      ];
    }
  }
}
