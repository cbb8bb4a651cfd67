/** Compares answers with examples of Consul's, if those lie beside the checkout: status, headers, and the type of each field. */
import { existsSync, readFileSync } from "node:fs";
import { skipEvenInCi, type SkipOptions } from "@patina/base/testing";

interface Exchange {
  readonly request: { readonly method: string; readonly path: string; readonly body: string };
  readonly answer: {
    readonly status: number;
    readonly headers: Readonly<Record<string, string>>;
    readonly body: string;
  };
}

const FILE = new URL("../../../../../shared/data/consul/expected.ndjson", import.meta.url);
export const NEEDS_EXAMPLES: SkipOptions = skipEvenInCi(
  existsSync(FILE) ? undefined : "the examples of Consul's answers are not beside the checkout",
);

/** Replays the requests that register, or all others. `adapt` renames the examples' places. */
export async function replay(
  base: string,
  isRegistering: boolean,
  adapt = (path: string): string => path,
): Promise<{ replayed: number; differences: string[] }> {
  const all = readFileSync(FILE, "utf8")
    .trim()
    .split("\n")
    .map((line) => JSON.parse(line) as Exchange);
  const chosen = all.filter(({ request }) => (request.method === "PUT") === isRegistering);
  const differences: string[] = [];
  for (const {
    request: { method, path, body },
    answer,
  } of chosen) {
    const response = await fetch(base + adapt(path), { method, ...(body === "" ? {} : { body }) });
    const text = await response.text();
    const wanted = new Headers(answer.headers);
    const names = new Set([
      ...wanted.keys(),
      ...[...response.headers.keys()].filter((name) => /^x-|content-type/.test(name)),
    ]);
    const valueIn = (headers: Headers, name: string): string | undefined =>
      headers.get(name)?.replace(/^[1-9]\d*$/, "a number");
    const found = [...names].filter((name) => valueIn(wanted, name) !== valueIn(response.headers, name));
    if (response.status !== answer.status) found.push(`status ${response.status}`);
    else if (wanted.get("content-type") === "application/json")
      found.push(...typeDifferences(JSON.parse(answer.body), JSON.parse(text), ""));
    else if (text.split(":")[0] !== answer.body.split(":")[0]) found.push(text);
    differences.push(...found.map((difference) => `${method} ${path}: ${difference}`));
  }
  return { replayed: chosen.length, differences };
}

function typeDifferences(wanted: unknown, given: unknown, path: string): string[] {
  const typeOf = (value: unknown): string =>
    value === null ? "null" : Array.isArray(value) ? `list of ${value.length}` : typeof value;
  if (typeOf(wanted) !== typeOf(given)) return [`${path} is ${typeOf(given)}, not ${typeOf(wanted)}`];
  if (typeof wanted !== "object" || wanted === null) return [];
  // The examples' own data: Consul lists itself as a service, and their nodes have a rack. Checks come in any order.
  const sorted = (value: unknown): object =>
    Array.isArray(value)
      ? value.toSorted(
          (a: { CheckID?: string }, b: { CheckID?: string }) => a.CheckID?.localeCompare(b.CheckID ?? "") ?? 0,
        )
      : (value as object);
  const fields = Object.entries(sorted(wanted)).filter(([name]) => name !== "consul" && name !== "rack");
  return fields.flatMap(([name, value]) =>
    typeDifferences(value, (sorted(given) as Record<string, unknown>)[name], `${path}.${name}`),
  );
}
