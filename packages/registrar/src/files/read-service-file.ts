/**
 * Reads one file in the directory of `patina register --services`. There are three outcomes: the file defines services,
 * it defines nothing, or it is unreadable or invalid. Errors are returned as problems, so that one bad file does not
 * affect the others.
 */
import { statSync } from "node:fs";
import { AppError, messageOf } from "@patina/base";
import { readTextFile } from "@patina/system";
import { type Definitions, definitionsIn } from "./definitions.ts";
import { FORMATS, type HclThread, parseText } from "./formats.ts";

/** A larger file counts as invalid. */
const FILE_BYTES_MAX = 4 << 20;
export const NOTHING: Definitions = { services: [], checks: [], problems: [] };

/** The result of reading one file. If it has no `definitions`, the file's last valid ones stay in use. */
export interface FileResult {
  /** The file's content, by which the next scan can tell that it need not parse the file again. */
  readonly text?: string;
  readonly definitions?: Definitions;
  readonly problem?: string;
  /** True if the file is unreadable or invalid, rather than merely defining nothing. */
  readonly isMistake?: boolean;
}

/** Reads one file, and returns any error as a problem. `before` is reused if the file's text has not changed. */
export async function readServiceFile(
  path: string,
  before: FileResult | undefined,
  thread: HclThread,
): Promise<FileResult> {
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
    // The file defines nothing. Consul users turn a service off by commenting it out in HCL, so such a file's services
    // are removed. An empty file, which may be half written, keeps its services, and so does a TOML or JSON file.
    if (format === "hcl" && text.trim() !== "")
      return { text, definitions: NOTHING, problem: `${path} is ignored: it defines no service` };
    return { text, problem: `${path} is ignored, and any rows of it stay: it defines no service` };
  } catch (thrown) {
    const problem = `${path} is ignored, and its rows stay: ${messageOf(thrown)}`;
    // If the thread that parses HCL has died, the file may be valid. Omit `text`, so that the next scan tries again.
    const hasThreadDied = thrown instanceof AppError && thrown.code === "internal";
    if (text === undefined || hasThreadDied) return { problem, isMistake: true };
    return { text, problem, isMistake: true };
  }
}
