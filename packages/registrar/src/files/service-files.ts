/** Reads services from the files of a directory. A file with a mistake keeps its last good services, also over a restart. */
import { readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { AppError, messageOf } from "@patina/base";
import { readTextFile } from "@patina/system";
import type { Listing, Source } from "../listing.js";
import { StateFile, type StatePlace } from "../state-file.js";
import { type Definitions, definitionsIn, joined } from "./definitions.js";
import { FORMATS, type HclThread, hclThread, parseText } from "./formats.js";

/** Reading again also notices a directory or a link that was replaced, which a watch of the file system does not. */
const LOOK_EVERY_MS = 1000;
/** A larger file counts as one with a mistake. */
const FILE_BYTES_MAX = 4 << 20;
const NOTHING: Definitions = { services: [], checks: [], problems: [] };

/** By the file's name. Null for a file that had a mistake before the registrar first looked, so that any row may be its own. */
type LastGood = ReadonlyMap<string, Definitions | null>;

/** Without `definitions`, the last good ones stay. */
interface Reading {
  readonly text?: string;
  readonly definitions?: Definitions;
  readonly problem?: string;
  readonly isMistake?: boolean;
}

export class ServiceFiles implements Source {
  readonly #dir: string;
  readonly #takesReports: boolean;
  readonly #hclProgram: URL | undefined;
  readonly #memory: StateFile<[string, Definitions | null][]>;
  /** The services that were remembered at the start. Their files are known. */
  readonly #remembered: ReadonlySet<string>;
  #good: LastGood | undefined;
  #readings = new Map<string, Reading>();
  #last: Promise<unknown> = Promise.resolve();
  /** The result of the latest look as text, whether the registrar or the watch asked for it. */
  #lastResult = "";
  #onChanged: (() => void) | undefined;

  /** `takesReports`: services can report to TTL checks. Throws `config-invalid`. */
  constructor(dir: string, place: StatePlace, takesReports: boolean, hclProgram?: URL) {
    this.#hclProgram = hclProgram;
    this.#dir = dir;
    this.#takesReports = takesReports;
    this.#memory = new StateFile(place, "files");
    const saved = this.#memory.read();
    this.#good = saved && new Map(saved);
    this.#remembered = new Set(saved?.flatMap(([, file]) => file?.services.map(({ id }) => id) ?? []));
  }

  /** One look at a time, so that an older one never overwrites a newer. */
  async list(): Promise<Listing> {
    const listing = this.#last.then(async () => this.#look());
    this.#last = listing.catch(messageOf).then((result) => this.#reportIfChanged(JSON.stringify(result)));
    return listing;
  }

  async watch(onChanged: () => void, signal: AbortSignal): Promise<void> {
    this.#onChanged = onChanged;
    while (!signal.aborted) {
      await this.list().catch(() => undefined); // The registrar is woken, and gets the error from its own call.
      await delay(LOOK_EVERY_MS, undefined, { signal }).catch(() => undefined);
    }
  }

  /**
   * Compares with the latest look of any caller. If the watch compared only its own looks, a file that the registrar had read
   * between two of them could be deleted unnoticed.
   */
  #reportIfChanged(result: string): void {
    if (result !== this.#lastResult) this.#onChanged?.();
    this.#lastResult = result;
  }

  async #look(): Promise<Listing> {
    const readings = new Map<string, Reading>();
    const names = readdirSync(this.#dir).filter((name) => !name.startsWith("."));
    const thread = hclThread(this.#hclProgram);
    for (const name of names.sort())
      readings.set(name, await read(join(this.#dir, name), this.#readings.get(name), thread));
    await thread.close();
    const good = new Map([...readings].map(([name, reading]) => [name, lastGood(name, reading, this.#good)]));
    [this.#readings, this.#good] = [readings, good];
    const byPath = new Map([...good].map(([name, file]) => [join(this.#dir, name), file ?? NOTHING]));
    const { services, checks, problems } = joined(byPath, this.#takesReports);
    const isOpen = [...good.values()].includes(null);
    return {
      services,
      checks,
      problems: [...[...readings.values()].flatMap(({ problem }) => problem ?? []), ...problems, ...this.#save(good)],
      mayHave: (id) => isOpen && !this.#remembered.has(id),
    };
  }

  /** Returns the problems. */
  #save(good: LastGood): string[] {
    try {
      this.#memory.write([...good]);
      return [];
    } catch (thrown) {
      const { code = "it fails" } = thrown as NodeJS.ErrnoException; // The message names a new temporary file each time.
      return [`cannot write ${this.#memory.path} (${code}), so a restart forgets which rows a file has: set --state`];
    }
  }
}

function lastGood(name: string, { definitions, isMistake }: Reading, before: LastGood | undefined): Definitions | null {
  if (definitions !== undefined) return definitions;
  const last = before === undefined ? null : before.get(name);
  return last ?? (last === null && isMistake === true ? null : NOTHING);
}

async function read(path: string, before: Reading | undefined, thread: HclThread): Promise<Reading> {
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
    // Consul's users turn a service off by making comments of its lines. An empty file may be half written.
    if (format === "hcl" && text.trim() !== "")
      return { text, definitions: NOTHING, problem: `${path} is ignored: it defines no service` };
    return { text, problem: `${path} is ignored, and any rows of it stay: it defines no service` };
  } catch (thrown) {
    const problem = `${path} is ignored, and its rows stay: ${messageOf(thrown)}`;
    const hasThreadDied = thrown instanceof AppError && thrown.code === "internal"; // The next look tries again.
    return { ...(text === undefined || hasThreadDied ? {} : { text }), problem, isMistake: true };
  }
}
