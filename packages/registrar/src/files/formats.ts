/** Turns the text of a TOML, JSON or HCL file into plain values. Errors quote no value, since the file may hold tokens. */
import { quoted } from "@patina/base";
import { isRecord, plainKey } from "@patina/consul-protocol";
import { jsonMistake, RpcWorker } from "@patina/system";
import { parse as parseToml, TomlError } from "smol-toml";

export const FORMATS = ["toml", "json", "hcl"] as const;
export type Format = (typeof FORMATS)[number];

/** HCL gives a list for every block. These are the ones that may be repeated. */
const LISTS = new Set(["service", "services", "check", "checks"]);

interface Parsed {
  readonly document: unknown;
  readonly problems: string[];
}

export type HclThread = RpcWorker<string>;

/** A large HCL file takes seconds, in which no lease would be renewed. The thread starts with the first text. Close it. */
export function hclThread(program = new URL("./hcl.worker.js", import.meta.url)): HclThread {
  return new RpcWorker(program, undefined, "reading HCL");
}

export async function parseText(text: string, format: Format, thread: HclThread): Promise<Parsed> {
  if (format === "hcl") return parseHcl(text, thread);
  if (format === "json") {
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
  const answer = String(await thread.ask(text));
  if (!answer.startsWith("{")) throw new Error(`it is not HCL: ${answer.replace(/^unable to parse \w+: /, "")}`);
  const problems: string[] = [];
  return { document: withoutBlocks(JSON.parse(answer), problems), problems };
}

function withoutBlocks(value: unknown, problems: string[]): unknown {
  if (Array.isArray(value)) return value.map((it) => withoutBlocks(it, problems));
  if (!isRecord(value)) return value;
  const fields = Object.entries(value).map(([name, field]) => {
    const isBlock = Array.isArray(field) && field.length > 0 && field.every(isRecord) && !LISTS.has(plainKey(name));
    return [name, withoutBlocks(isBlock ? merged(name, field, problems) : field, problems)];
  });
  return Object.fromEntries(fields);
}

function merged(name: string, blocks: readonly Record<string, unknown>[], problems: string[]): object {
  const all = new Map<string, unknown>();
  for (const [key, value] of blocks.flatMap((it) => Object.entries(it))) {
    if (all.has(key)) problems.push(`${quoted(key)} is in two blocks ${quoted(name)}, and the last counts`);
    all.set(key, value);
  }
  return Object.fromEntries(all);
}
