/** Whole rows of `machines` in iad, for the tests of bulk writes and imports. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { type Fleet, type Host } from "@patina/testkit";

export const ROWS = "/v1/tables/machines/rows";
export const STREAM = { "content-type": "application/x-ndjson" };
export const lines = (app: string, count: number, more: object = {}): string =>
  Array.from({ length: count }, (_, i) => `${JSON.stringify({ id: `${app}-${i}`, app, ...more })}\n`).join("");

export const importArgs = (file: string, ...more: string[]): string[] => [
  "import",
  "machines",
  file,
  "--region",
  "iad",
  ...more,
];

export async function send(host: Host, method: string, body: unknown, headers: Record<string, string> = {}) {
  const text = typeof body === "string" ? body : JSON.stringify(body);
  const response = await host.fetch(ROWS, { method, body: text, headers });
  const document = (await response.json()) as Record<string, unknown>;
  return { status: response.status, etag: response.headers.get("etag"), ...document };
}

export async function countOf({ client }: Host, app: string): Promise<number> {
  const { rows } = await client.query(["SELECT count(*) FROM machines WHERE app = ?", [app]]);
  return Number(rows[0]?.[0]);
}

/** Writes a file that is deleted with the fleet, and returns its path. */
export function fileIn({ dir }: Fleet, name: string, text: string | Buffer): string {
  writeFileSync(join(dir, name), text);
  return join(dir, name);
}
