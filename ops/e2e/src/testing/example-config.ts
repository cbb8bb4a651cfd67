/**
 * Fills in an example of `infra/config` as a reader does who follows its comments: only values marked CHANGE are replaced. So
 * the test fails if a value has to be changed that the example does not mark.
 */
import { readFileSync } from "node:fs";

const EXAMPLES = new URL("../../../../infra/config/", import.meta.url);

/** By key with its section (`gossip.advertise`), the new value. Undefined keeps the value of the example. */
export type Changes = Readonly<Record<string, unknown>>;

/** Throws if the changes are not exactly the keys that the example marks. */
export function configureExample(name: "regional" | "global", region: string, changes: Changes): string {
  const example = readFileSync(new URL(`${name}.example.toml`, EXAMPLES), "utf8").replaceAll("iad", region);
  const left = new Map(Object.entries(changes));
  let [section, isMarked] = ["", false];
  const lines = example.split("\n").map((line) => {
    section = /^\[(.*)\]$/.exec(line)?.[1] ?? section;
    if (line.startsWith("# CHANGE")) isMarked = true;
    const name = /^(\w+) = /.exec(line)?.[1];
    if (name === undefined || !isMarked) return line;
    isMarked = false;
    const key = section === "" ? name : `${section}.${name}`;
    if (!left.has(key)) throw new Error(`the example says that ${key} has to be changed`);
    const value = left.get(key);
    left.delete(key);
    return value === undefined ? line : `${name} = ${tomlOf(value)}`;
  });
  if (left.size > 0) throw new Error(`the example does not say that ${[...left.keys()].join(", ")} has to be changed`);
  return lines.join("\n");
}

function tomlOf(value: unknown): string {
  if (typeof value !== "object" || value === null || Array.isArray(value)) return JSON.stringify(value); // TOML writes these alike.
  return `{ ${Object.entries(value)
    .map(([key, each]) => `${key} = ${tomlOf(each)}`)
    .join(", ")} }`;
}
