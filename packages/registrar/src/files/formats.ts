/** Turns the text of a TOML, JSON or HCL file into plain values. Errors quote no value, since the file may hold tokens. */
import { isRecord, plainKey } from "@patina/consul-protocol";
import { jsonMistake } from "@patina/system";
import { parse as parseToml, TomlError } from "smol-toml";

export const FORMATS = ["toml", "json", "hcl"] as const;
export type Format = (typeof FORMATS)[number];

/** HCL gives a list for every block. These are the ones that may be repeated. */
const LISTS = new Set(["service", "services", "check", "checks"]);

export async function parseText(text: string, format: Format): Promise<{ document: unknown; problems: string[] }> {
  if (format === "hcl") return { document: await parseHcl(text), problems: [] };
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

/** Consul reads version 1 of HCL, and parsers of version 2 refuse some of its files. This is HashiCorp's own, and it is large. */
async function parseHcl(text: string): Promise<unknown> {
  const { stackTraceLimit } = Error;
  // @ts-expect-error The library has no types. `parse` returns JSON, or the text of an error.
  const { default: hcl } = (await import("js-hcl-parser")) as { default: { parse(text: string): string } };
  Error.stackTraceLimit = stackTraceLimit; // Loading it changes this.
  const answer = hcl.parse(text);
  if (!answer.startsWith("{")) throw new Error(`it is not HCL: ${answer.replace(/^unable to parse \w+: /, "")}`);
  return withoutBlocks(JSON.parse(answer));
}

function withoutBlocks(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(withoutBlocks);
  if (!isRecord(value)) return value;
  const fields = Object.entries(value).map(([name, field]) => {
    const isBlock = Array.isArray(field) && field.length > 0 && field.every(isRecord) && !LISTS.has(plainKey(name));
    return [name, withoutBlocks(isBlock ? Object.fromEntries(field.flatMap((it) => Object.entries(it))) : field)];
  });
  return Object.fromEntries(fields);
}
