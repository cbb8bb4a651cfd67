/** Lets a replay write at agents of the first two releases, which lack `/v1/rewrites`. Rows are checked just before their write, not inside it. */
import type { PatinaClient, RewriteAnswer } from "@patina/api";
import { valueToJson } from "@patina/base";
import { API } from "@patina/contract";
import { decodeKey, type TableSchema } from "@patina/store";
import { columnsOf, presentRows } from "./live-rows.js";
import type { WaitingRow } from "./plan.js";

export async function writeAtOlderAgent(
  client: PatinaClient,
  table: TableSchema,
  rows: readonly WaitingRow[],
): Promise<RewriteAnswer> {
  const columns = columnsOf(table);
  const decoded = rows.map((it, row) => {
    const values = decodeKey(it.bytes, it.bytes.length);
    return { ...it, row, cell: (name: string) => values[columns.indexOf(name)] ?? null };
  });
  const present = await presentRows(
    client,
    table,
    decoded.map(({ cell }) => table.key.map(cell)),
  );
  const newer = decoded.filter(({ row, unlessAfter }) => (present[row]?.stamp?.hlc ?? 0n) > BigInt(unlessAfter));
  for (const [route, names] of [
    [API.putObjects, columns],
    [API.deleteObjects, table.key],
  ] as const) {
    const body = decoded
      .filter((it) => !newer.includes(it) && (it.outcome === "delete") === (route === API.deleteObjects))
      .map(({ cell }) => Object.fromEntries(names.map((name) => [name, valueToJson(cell(name))])));
    if (body.length > 0) await client.call(route, { path: { table: table.name }, query: { types: "sqlite" }, body });
  }
  return { left: newer.map(({ row }) => ({ row, why: "newer" })) };
}
