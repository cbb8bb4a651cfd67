/**
 * Declares the fields of an endpoint in one table, `ENDPOINT_FIELDS`. The type `Endpoint`, its schema in the HTTP API,
 * and the columns that agents send each other for endpoint lists are all derived from the table. To add a field that
 * comes from the machine's row, agents need only a new entry with a `read` function.
 */
import { type MachineRow, tagsOf, weightOf, WEIGHTS } from "./labels.ts";

/** The types of values, by the names that the table uses. */
export interface FieldKinds {
  readonly text: string;
  readonly texts: readonly string[];
  readonly whole: number;
  readonly number: number;
  readonly health: "passing" | "critical";
}

export type Field = {
  [Kind in keyof FieldKinds]: {
    readonly kind: Kind;
    readonly isRequired?: true;
    readonly about: string;
    /** The columns from which the field is derived, in lower case. A user's table may lack them. */
    readonly columns?: readonly string[];
    /** Computes a field that depends only on the row. If it returns undefined, the field is omitted. */
    readonly read?: (row: MachineRow) => FieldKinds[Kind] | undefined;
  };
}[keyof FieldKinds];

export const ENDPOINT_FIELDS = {
  id: { kind: "text", isRequired: true, about: "The machine's id, or else its address.", columns: ["id"] },
  region: { kind: "text", isRequired: true, about: "The region in which it runs." },
  host: { kind: "text", isRequired: true, about: "An IP address or a host name." },
  port: { kind: "whole", about: "Absent if its address has none." },
  worker: { kind: "text", about: "The worker on which it runs.", columns: ["worker"] },
  health: {
    kind: "health",
    isRequired: true,
    about: "`critical` means that the machine's worker, registrar or region is unreachable.",
    columns: ["state"],
  },
  tags: {
    kind: "texts",
    about: "Absent if it has none.",
    columns: ["tags"],
    read: (row) => {
      const tags = tagsOf(row);
      return tags.length === 0 ? undefined : tags;
    },
  },
  weight: {
    kind: "number",
    about: "The machine's weight relative to the other machines in its region. Absent if it is 1.",
    columns: ["weight", "tags"],
    read: (row) => {
      const weight = weightOf(row);
      return weight === WEIGHTS.usual ? undefined : weight;
    },
  },
  share: {
    kind: "number",
    about:
      "The machine's share of the traffic, from 0 to 1. Present only while weights differ or several regions share the traffic, and never with `nearest`.",
  },
} as const satisfies Record<string, Field>;

type Fields = typeof ENDPOINT_FIELDS;
/** The names of the fields whose declarations match `Trait`. */
type NamesWith<Trait> = { [Name in keyof Fields]: Fields[Name] extends Trait ? Name : never }[keyof Fields];
type ValuesOf<Names extends keyof Fields> = { readonly [Name in Names]: FieldKinds[Fields[Name]["kind"]] };

export type Endpoint = ValuesOf<NamesWith<{ isRequired: true }>> & Partial<ValuesOf<keyof Fields>>;

/**
 * A machine's identity, location and health: the fields that have no `read` function and do not depend on the client.
 */
export type EndpointBase = Omit<Endpoint, NamesWith<{ read: unknown }> | "share">;

const FIELDS: readonly (readonly [string, Field])[] = Object.entries(ENDPOINT_FIELDS);

/** Every column that some field reads. */
export const ENDPOINT_COLUMNS: readonly string[] = [...new Set(FIELDS.flatMap(([, { columns = [] }]) => columns))];

/** Builds an endpoint from `base` and the row. Any other properties of `base` are left out. */
export function endpointOf(base: EndpointBase, row: MachineRow): Endpoint {
  const endpoint: Record<string, unknown> = {};
  for (const [name, { read }] of FIELDS) {
    const value = read === undefined ? base[name as keyof EndpointBase] : read(row);
    if (value !== undefined) endpoint[name] = value;
  }
  return endpoint as Endpoint;
}
