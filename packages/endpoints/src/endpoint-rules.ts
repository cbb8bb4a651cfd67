/**
 * Reads a machine's id and address from its row, and checks whether the machine is started. Users can keep machines in
 * their own tables, so the configured `EndpointRules` say which columns to read. By default, the row
 * `{ id: "web-1", state: "started", address: "10.0.0.7:80" }` is a started machine with a valid address.
 */
import { type Address, parseAddress } from "./address.ts";
import type { MachineRow } from "./labels.ts";

export interface EndpointRules {
  /** The column with a machine's `HOST` or `HOST:PORT`. */
  readonly addressColumn: string;
  /** Machines with other values in these columns are left out. */
  readonly only: Readonly<Record<string, string>>;
  /** Whether a region whose machines are mostly unhealthy shares its traffic with the next nearest regions. */
  readonly spills?: boolean;
}

export const defaultEndpointRules: EndpointRules = { addressColumn: "address", only: { state: "started" } };

/**
 * A user's table may have no `id` column, in which case the address identifies the machine. A row with neither is not
 * an endpoint.
 */
export function machineIdOf(row: MachineRow, { addressColumn }: EndpointRules): string {
  const { id } = row;
  if (typeof id === "string" || typeof id === "number" || typeof id === "bigint") return String(id);
  const address = readColumn(row, addressColumn);
  return typeof address === "string" && address !== "" ? address : "(no id)";
}

/** Whether the row matches `rules.only` in all the columns that the row has. */
export function isStartedRow(row: MachineRow, rules: EndpointRules): boolean {
  return firstUnmetColumn(row, rules) === undefined;
}

/** The first column without the value that the rules ask for. A column that the row lacks is ignored. */
export function firstUnmetColumn(row: MachineRow, { only }: EndpointRules): string | undefined {
  return Object.keys(only).find((column) => {
    const value = readColumn(row, column);
    return value !== undefined && value !== only[column];
  });
}

/** Whether the address column is filled in, even if its value is invalid. */
export function hasAddressValue(row: MachineRow, { addressColumn }: EndpointRules): boolean {
  return (readColumn(row, addressColumn) ?? "") !== "";
}

/** Undefined if the address is missing or invalid. */
export function addressOf(row: MachineRow, { addressColumn }: EndpointRules): Address | undefined {
  const text = readColumn(row, addressColumn);
  return typeof text === "string" ? parseAddress(text) : undefined;
}

/** Reads a column regardless of the case of its name, as SQL does. */
export function readColumn(row: MachineRow, column: string): unknown {
  if (column in row) return row[column];
  return row[Object.keys(row).find((name) => name.toLowerCase() === column.toLowerCase()) ?? column];
}
