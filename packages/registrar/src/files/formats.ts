/**
 * Parses a service definition file in TOML, JSON or HCL into plain values, for `patina register --services`. Error
 * messages never quote a value, because the file may contain tokens.
 */
import { quoted } from "@patina/base";
import { isRecord, normalizeFieldName } from "@patina/consul-protocol";
import { jsonMistake, RpcWorker } from "@patina/system";
import { parse as parseToml, TomlError } from "smol-toml";

export const FORMATS = ["toml", "json", "hcl"] as const;
export type Format = (typeof FORMATS)[number];

/**
 * The HCL parser returns a list for every block. These blocks may really be repeated, and all others are merged into
 * one object.
 */
const LISTS = new Set(["service", "services", "check", "checks"]);

interface Parsed {
  readonly document: unknown;
  readonly problems: string[];
}

export type HclThread = RpcWorker<string>;

/**
 * Creates the thread that parses HCL. A large file takes seconds, during which the main thread must keep renewing the
 * registrar's lease. The thread starts on first use, and the caller must close it.
 */
export function hclThread(program = new URL("./hcl.worker.ts", import.meta.url)): HclThread {
  return new RpcWorker(program, undefined, "reading HCL");
}

export async function parseText(text: string, format: Format, thread: HclThread): Promise<Parsed> {
  if (format === "hcl") return parseHcl(text, thread);
  if (format === "json") {
    // `jsonMistake` also finds a repeated key, which `JSON.parse` accepts. That case is only a warning.
    const mistake = jsonMistake(text);
    const problem = mistake && `line ${mistake.line}: ${mistake.reason}`;
    try {
      return { document: JSON.parse(text), problems: problem === undefined ? [] : [`${problem}, and the last counts`] };
    } catch (cause) {
      throw new Error(`it is not JSON: ${problem}`, { cause });
    }
  }
  try {
    return { document: parseToml(text), problems: [] };
  } catch (cause) {
    if (!(cause instanceof TomlError)) throw cause;
    throw new Error(`line ${cause.line}: ${cause.message.split("\n", 1)[0]}`, { cause });
  }
}

async function parseHcl(text: string, thread: HclThread): Promise<Parsed> {
  // The thread returns either the document as JSON, or the text of an error.
  const answer = String(await thread.ask(text));
  if (!answer.startsWith("{")) throw new Error(hclMistake(answer));
  const problems: string[] = [];
  return { document: withoutBlocks(JSON.parse(answer), problems), problems };
}

/** The parser's reasons that cannot quote the file. Its other messages do, so they are reduced to their position. */
const HCL_REASON = /^(?:(?:literal|heredoc|comment) not terminated|illegal [a-z ]+|object expected closing RBRACE)/;

function hclMistake(error: string): string {
  const [, line, column, message = ""] = /^unable to parse \w+: (?:At )?(\d+):(\d+): (.*)/.exec(error) ?? [];
  if (line === undefined) return "it is not HCL, or has a number that is out of range";
  const reason = HCL_REASON.exec(message)?.[0] ?? "check the quotes, commas and brackets";
  return `it is not HCL: At ${line}:${column}: ${reason}`;
}

/** Replaces each list of blocks with one object, except for those in `LISTS`. Repeated keys are added to `problems`. */
function withoutBlocks(value: unknown, problems: string[]): unknown {
  if (Array.isArray(value)) return value.map((it) => withoutBlocks(it, problems));
  if (!isRecord(value)) return value;
  const fields = Object.entries(value).map(([name, field]) => {
    const isBlock =
      Array.isArray(field) && field.length > 0 && field.every(isRecord) && !LISTS.has(normalizeFieldName(name));
    return [name, withoutBlocks(isBlock ? merged(name, field, problems) : field, problems)];
  });
  return Object.fromEntries(fields);
}

function merged(name: string, blocks: readonly Record<string, unknown>[], problems: string[]): object {
  const fields = new Map<string, unknown>();
  for (const [key, value] of blocks.flatMap((it) => Object.entries(it))) {
    if (fields.has(key)) problems.push(`${quoted(key)} is in two blocks ${quoted(name)}, and the last counts`);
    fields.set(key, value);
  }
  return Object.fromEntries(fields);
}
