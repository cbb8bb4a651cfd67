/**
 * The list of an app's endpoints: where its machines can be reached, and whether their workers run. HTTP answers, watches and the DNS all
 * read this list, so they never contradict each other.
 */
import { type Address, parseAddress } from "./address.js";
import { type Moves, placesOf } from "./moves.js";

/** One machine as its region stores it. */
export type MachineRow = Readonly<Record<string, unknown>>;

/** By column, the workers in it that are down. A region sends every column that names workers, even if all of them run. */
export type DownWorkers = Readonly<Record<string, Readonly<Record<string, "dead" | "left">>>>;

/** The part of a region's answer that the list is made of. */
export interface RegionMachines {
  readonly region: string;
  readonly instances: readonly MachineRow[];
  /** Missing from agents of an earlier release. */
  readonly hosts?: DownWorkers;
  readonly moves?: Moves;
}

export interface EndpointRules {
  /** The column with a machine's `HOST` or `HOST:PORT`. */
  readonly addressColumn: string;
  /** Machines with other values in these columns are left out. */
  readonly only: Readonly<Record<string, string>>;
}

export const defaultEndpointRules: EndpointRules = { addressColumn: "address", only: { state: "started" } };

export interface Endpoint {
  /** The machine's `id`, or else its address. */
  readonly id: string;
  readonly region: string;
  /** An IP address or a host name. */
  readonly host: string;
  readonly port?: number;
  readonly worker?: string;
  /** `critical`: the machine's worker is down. */
  readonly health: "passing" | "critical";
}

/** The column that names the worker in tables that do not say which one does. */
export const WORKER_COLUMN = "worker";

/**
 * The endpoints to use, in the regions' order. Critical ones are left out, unless all are critical: a wrong address costs one failed
 * connection, an empty list an outage.
 */
export function endpointsToUse(regions: readonly RegionMachines[], rules: EndpointRules): readonly Endpoint[] {
  return toUse(listEndpoints(regions, rules));
}

function toUse<T extends Endpoint>(all: readonly T[]): readonly T[] {
  const passing = all.filter(({ health }) => health === "passing");
  return passing.length > 0 ? passing : all;
}

/** Every endpoint with its health. A machine that moves between regions is listed once. */
export function listEndpoints(regions: readonly RegionMachines[], rules: EndpointRules): readonly Endpoint[] {
  return placesOf(regions).flatMap((place) => (isStarted(place.row, rules) ? (endpointOf(place, rules) ?? []) : []));
}

export interface ListedMachine extends Endpoint {
  readonly row: MachineRow;
  /** The row has the values that the rules ask for. */
  readonly isStarted: boolean;
  /** `endpointsToUse` has it. */
  readonly isUsed: boolean;
}

/** Every machine with an address, in all regions or in one, for tools that also show those that get no traffic. */
export function listMachines(regions: readonly RegionMachines[], rules: EndpointRules, only?: string): ListedMachine[] {
  const all = placesOf(regions).flatMap((place) => {
    const endpoint = (only ?? place.region) === place.region ? endpointOf(place, rules) : undefined;
    return endpoint === undefined
      ? []
      : [{ ...endpoint, row: place.row, isStarted: isStarted(place.row, rules), isUsed: false }];
  });
  for (const machine of toUse(all.filter((it) => it.isStarted))) machine.isUsed = true;
  return all;
}

function isStarted(row: MachineRow, { only }: EndpointRules): boolean {
  return Object.entries(only).every(([column, value]) => !(column in row) || row[column] === value);
}

export interface PlacedMachine {
  readonly region: string;
  readonly row: MachineRow;
  readonly hosts: DownWorkers | undefined;
}

function endpointOf({ region, row, hosts }: PlacedMachine, rules: EndpointRules): Endpoint | undefined {
  const text = row[rules.addressColumn];
  const address: Address | undefined = typeof text === "string" ? parseAddress(text) : undefined;
  if (address === undefined) return undefined;
  const { host, port } = address;
  const columns = hosts === undefined ? [WORKER_COLUMN] : Object.keys(hosts);
  const column = columns.find((name) => typeof row[name] === "string" && row[name] !== "");
  const worker = column === undefined ? undefined : String(row[column]);
  const isDown = column !== undefined && worker !== undefined && Object.hasOwn(hosts?.[column] ?? {}, worker);
  const { id } = row;
  return {
    id: typeof id === "string" || typeof id === "number" || typeof id === "bigint" ? String(id) : String(text),
    region,
    host,
    ...(port === undefined ? {} : { port }),
    ...(worker === undefined ? {} : { worker }),
    health: isDown ? "critical" : "passing",
  };
}
