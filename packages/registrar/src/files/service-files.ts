/**
 * The registrar's source for `--services`, which reads service definitions from the files in a directory. If a file
 * becomes invalid, its last valid services stay registered, so that a typo does not take them out of traffic. Those
 * definitions are saved, and so also survive a restart.
 */
import { readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { AppError, messageOf } from "@patina/base";
import { readTextFile } from "@patina/system";
import type { Listing, Source } from "../listing.js";
import { StateFile, type StateLocation } from "../state-file.js";
import { type Definitions, definitionsIn, joined } from "./definitions.js";
import { FORMATS, type HclThread, hclThread, parseText } from "./formats.js";

/**
 * The directory is polled, because a file system watch would not notice that the directory or a symbolic link was
 * replaced.
 */
const POLL_EVERY_MS = 1000;
/** A larger file counts as invalid. */
const FILE_BYTES_MAX = 4 << 20;
const NOTHING: Definitions = { services: [], checks: [], problems: [] };

/**
 * The last valid definitions of each file, by name. Null means that the file was already invalid when the registrar
 * first read the directory, so any existing row might belong to it.
 */
type LastGood = ReadonlyMap<string, Definitions | null>;

/** The result of reading one file. If it has no `definitions`, the file's last valid ones stay in use. */
interface FileResult {
  /** The file's content, by which the next scan can tell that it need not parse the file again. */
  readonly text?: string;
  readonly definitions?: Definitions;
  readonly problem?: string;
  /** True if the file is unreadable or invalid, rather than merely defining nothing. */
  readonly isMistake?: boolean;
}

export class ServiceFiles implements Source {
  readonly #dir: string;
  readonly #takesReports: boolean;
  readonly #hclProgram: URL | undefined;
  readonly #stateFile: StateFile<[string, Definitions | null][]>;
  /**
   * The ids of the services that were saved before this start. Their files are known, so they cannot belong to a file
   * with unknown content.
   */
  readonly #savedServiceIds: ReadonlySet<string>;
  /** Undefined before the first scan, unless an earlier run has saved its state. */
  #lastGood: LastGood | undefined;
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
    this.#stateFile = new StateFile(place, "files");
    const saved = this.#stateFile.read();
    this.#lastGood = saved && new Map(saved);
    this.#savedServiceIds = new Set(saved?.flatMap(([, file]) => file?.services.map(({ id }) => id) ?? []));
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
    const goodFiles = new Map([...readings].map(([name, reading]) => [name, lastGood(name, reading, this.#lastGood)]));
    this.#readings = readings;
    this.#lastGood = goodFiles;
    const byPath = new Map([...goodFiles].map(([name, file]) => [join(this.#dir, name), file ?? NOTHING]));
    const { services, checks, problems } = joined(byPath, this.#takesReports);
    const hasUnknownContent = [...goodFiles.values()].includes(null);
    return {
      services,
      checks,
      problems: [
        ...[...readings.values()].flatMap(({ problem }) => problem ?? []),
        ...problems,
        ...this.#save(goodFiles),
      ],
      mayHave: (id) => hasUnknownContent && !this.#savedServiceIds.has(id),
    };
  }

  /** Saves the last valid definitions. A failure is returned as a problem. */
  #save(goodFiles: LastGood): string[] {
    try {
      this.#stateFile.write([...goodFiles]);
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

/** Returns the definitions to use for a file: its current ones, or else its last valid ones. Null means unknown. */
function lastGood(
  name: string,
  { definitions, isMistake }: FileResult,
  before: LastGood | undefined,
): Definitions | null {
  if (definitions !== undefined) return definitions;
  // In the very first scan, a file's earlier content is unknown, and it stays unknown for as long as the file is
  // invalid. A file that first appears in a later scan cannot have any rows yet.
  const last = before === undefined ? null : before.get(name);
  if (last === null) return isMistake === true ? null : NOTHING;
  return last ?? NOTHING;
}

/** Reads one file, and returns any error as a problem. `before` is reused if the file's text has not changed. */
async function readServiceFile(path: string, before: FileResult | undefined, thread: HclThread): Promise<FileResult> {
  const format = FORMATS.find((ending) => path.toLowerCase().endsWith(`.${ending}`));
  if (format === undefined) return { problem: `${path} is not read: only files that end in .toml, .json or .hcl are` };
  let text: string | undefined;
  try {
    const stats = statSync(path);
    if (!stats.isFile() || stats.size > FILE_BYTES_MAX) throw new Error("it must be a file of at most 4 MiB");
    text = readTextFile(path, { code: "config-invalid", hint: "Save it as UTF-8." });
    if (text === before?.text) return before;
    const { document, problems } = await parseText(text, format, thread);
    const found = definitionsIn(document, format);
    if (found !== undefined) return { text, definitions: { ...found, problems: [...problems, ...found.problems] } };
    // Consul users turn a service off by commenting it out, so such a file's services are removed. A completely empty
    // file may be half written, so it keeps them.
    if (format === "hcl" && text.trim() !== "")
      return { text, definitions: NOTHING, problem: `${path} is ignored: it defines no service` };
    return { text, problem: `${path} is ignored, and any rows of it stay: it defines no service` };
  } catch (thrown) {
    const problem = `${path} is ignored, and its rows stay: ${messageOf(thrown)}`;
    // Without `text`, the next scan parses the file again.
    const hasThreadDied = thrown instanceof AppError && thrown.code === "internal";
    return { ...(text === undefined || hasThreadDied ? {} : { text }), problem, isMistake: true };
  }
}
