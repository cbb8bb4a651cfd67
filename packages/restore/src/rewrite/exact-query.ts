/**
 * Runs a query through an agent's API, and returns values with their exact SQLite types, so that rows can be compared
 * and written back unchanged. JSON cannot distinguish 1 from 1.0, or a large integer from text. The query therefore
 * adds a prefix: the integer 1 travels as `"i1"`, the text '1' as `"t1"`, and the real 1.0 as the number `1`.
 */
import { errorOf } from "@patina/api";
import { type PatinaClient } from "@patina/api/client";
import { valueToJson, type SqlValue, AppError } from "@patina/base";

const QUERY_SECONDS_MAX = 120;

type Cell = ReturnType<typeof valueToJson>;

/** Runs `SELECT columns FROM from`, where `from` may include further clauses with placeholders for `params`. */
export async function select(
  client: PatinaClient,
  columns: readonly string[],
  from: string,
  params: readonly SqlValue[],
  secondsMax = QUERY_SECONDS_MAX,
): Promise<SqlValue[][]> {
  const cells = columns.map(
    (it) => `CASE typeof(${it}) WHEN 'text' THEN 't' || ${it} WHEN 'integer' THEN 'i' || ${it} ELSE ${it} END`,
  );
  const body = [
    `SELECT ${cells.join()} FROM ${from}`,
    params.map((it) => (typeof it === "bigint" ? it : valueToJson(it))),
  ];
  const request = { method: "POST", body, timeoutMs: secondsMax * 1000 } as const;
  const rows: SqlValue[][] = [];
  let isComplete = false;
  for await (const event of client.events(`/v1/queries?timeout=${secondsMax}`, request)) {
    // A row arrives as `[rowNumber, cells]`, and a complete response ends with `eoq` (end of query).
    if (event["row"] !== undefined) rows.push((event["row"] as [number, Cell[]])[1].map(decodeCell));
    if (event["error"] !== undefined) throw errorOf({ ...event, detail: event["error"] }, "the query failed");
    isComplete = event["eoq"] !== undefined;
  }
  if (isComplete) return rows;
  throw new AppError("agent-unreachable", `${client.url} broke off in the middle of its answer`, {
    hint: "Nothing was changed. Run the command again.",
  });
}

function decodeCell(cell: Cell): SqlValue {
  if (Array.isArray(cell)) return Buffer.from(cell);
  if (typeof cell !== "string") return cell;
  if (cell.startsWith("t")) return cell.slice(1);
  return cell.startsWith("i") ? BigInt(cell.slice(1)) : Number(cell); // A string without a prefix is an infinity.
}
