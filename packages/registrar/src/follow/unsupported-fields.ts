/**
 * Finds the fields of a Consul service, check or node that are in use, but that Patina does not support. The registrar
 * and `patina consul compare` report them, because clients that rely on them would break after a migration. Empty
 * fields, and values that Consul adds by itself, are not reported.
 */
import { isRecord, LISTED_FIELDS } from "@patina/consul-protocol";

type Listed = Readonly<Record<string, unknown>>;

export interface UnsupportedField {
  readonly field: string;
  /** The name of one tagged address or metadata entry. */
  readonly key?: string;
  readonly why: string;
}

const UNKNOWN = { support: "unsupported", note: "Patina does not know this field" };

/** `listed` is an object from Consul's API, and `part` says whether it is a service, a check or a node. */
export function unsupportedFieldsIn(part: keyof typeof LISTED_FIELDS, listed: Listed): UnsupportedField[] {
  const table = LISTED_FIELDS[part];
  return Object.entries(listed).flatMap(([field, value]) => {
    const { support, note: why } = (Object.hasOwn(table, field) && table[field]) || UNKNOWN;
    if (support !== "unsupported" || isUnset(value)) return [];
    if (["Namespace", "Partition"].includes(field) && value === "default") return [];
    // Tagged addresses and metadata are reported key by key, and all other fields as a whole.
    if (!["TaggedAddresses", "Meta"].includes(field) || !isRecord(value)) return [{ field, why }];
    const keys = Object.keys(value).filter((key) => !isAddedByConsul(key, value[key], listed));
    return keys.map((key) => ({ field, key, why }));
  });
}

/** An object with only empty fields counts as unset, because that is how Go serialises an unset struct. */
function isUnset(value: unknown): boolean {
  return !value || (typeof value === "object" && Object.values(value).every(isUnset));
}

/** Consul reserves the prefix `consul-`, and repeats the main address under `lan`, `wan_ipv4` and similar keys. */
function isAddedByConsul(key: string, value: unknown, { Address, Port }: Listed): boolean {
  const isMain = isRecord(value) ? value["Address"] === Address && value["Port"] === Port : value === Address;
  return key.startsWith("consul-") || (/^[lw]an(_ipv[46])?$/.test(key) && isMain);
}
