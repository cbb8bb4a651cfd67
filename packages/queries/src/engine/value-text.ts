/**
 * Converts SQLite values to text for live queries (SQL subscriptions). There are two uses: the JSON arrays of cells
 * that clients receive, and the strings that stand for a row's primary key in the engine's maps.
 */
import { type SqlValue, valueToJson } from "@patina/base";

/** Formats a row as a JSON array. Integers beyond 2^53 become strings, so that no JSON parser rounds them. */
export function cellsText(cells: readonly SqlValue[]): string {
  return JSON.stringify(cells.map(valueToJson));
}

/**
 * Formats a row for Corrosion's clients, which tell integers from reals: every integer is a JSON number, and a real
 * always has a fraction or an exponent.
 */
export function typedCellsText(cells: readonly SqlValue[]): string {
  return `[${cells.map(typedText).join(",")}]`;
}

function typedText(value: SqlValue): string {
  if (typeof value === "bigint") return String(value);
  if (typeof value === "number") return realText(value);
  return value instanceof Uint8Array ? `[${value.join(",")}]` : JSON.stringify(value);
}

/** A real as Rust's serde_json writes it. */
export function realText(value: number): string {
  if (!Number.isFinite(value)) return "null";
  if (Object.is(value, -0)) return "-0.0";
  const size = Math.abs(value);
  if (size >= 1e16 || (size > 0 && size < 1e-5)) return value.toExponential().replace("e+", "e");
  return Number.isInteger(value) ? value.toFixed(1) : String(value);
}

/**
 * Encodes a key as one line of text. Two keys get the same text exactly if SQLite considers them equal, as it does 1
 * and 1.0.
 */
export function keyText(values: readonly SqlValue[]): string {
  return values.map(valueText).join("\t");
}

function valueText(value: SqlValue): string {
  if (value === null) return "n";
  if (typeof value === "string") return JSON.stringify(value);
  if (typeof value === "bigint") return `i${value}`;
  if (typeof value !== "number") return `b${Buffer.from(value).toString("hex")}`;
  return Number.isInteger(value) && value >= -(2 ** 63) && value < 2 ** 63 ? `i${BigInt(value)}` : `r${value}`;
}

/** The reverse of `keyText`. */
export function keyValues(text: string): SqlValue[] {
  if (text === "") return [];
  return text.split("\t").map((part) => {
    if (part === "n") return null;
    if (part.startsWith('"')) return JSON.parse(part) as string;
    if (part.startsWith("i")) return BigInt(part.slice(1));
    return part.startsWith("r") ? Number(part.slice(1)) : Buffer.from(part.slice(1), "hex");
  });
}
