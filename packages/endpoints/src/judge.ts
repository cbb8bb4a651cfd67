/**
 * Evaluates each machine of an app: its address, whether it is healthy, and whether it may get traffic. The input is
 * each region's rows, with what that region reports about its workers and registrars. Every interface uses
 * `listMachines`, so all agree on a machine's health. Ordering and filtering for a particular client happen later, in
 * `callerList`.
 */
import { type Address, isIpv4, isIpv6, parseAddress } from "./address.js";
import type { EndpointBase } from "./fields.js";
import { type MachineRow, weightOf } from "./labels.js";
import { type Moves, placesOf } from "./move-notes.js";
import {
  type Cause,
  failedCheck,
  isFailing,
  canFailOpen,
  type Out,
  type Reason,
  REASON_TEXTS,
  reasonOf,
} from "./out.js";

export type { MachineRow };

/**
 * For each column that holds worker names, the workers that are down. A region sends every such column, even if no
 * worker is down.
 */
export type DownWorkers = Readonly<Record<string, Readonly<Record<string, "dead" | "left">>>>;

/**
 * The state of a region with which contact was lost. A `returning` region responds again, but has not done so for long
 * enough to rank first.
 */
export type Contact = "lost" | "returning";

/** The fields of a region's response from which an endpoint list is built. */
export interface RegionMachines {
  readonly region: string;
  readonly instances: readonly MachineRow[];
  /** Agents of an earlier release do not send this field. */
  readonly hosts?: DownWorkers;
  readonly moves?: Moves;
  readonly out?: Out;
  /** Missing for a live region. */
  readonly contact?: Contact;
  readonly ageMs?: number;
}

export interface EndpointRules {
  /** The column with a machine's `HOST` or `HOST:PORT`. */
  readonly addressColumn: string;
  /** Machines with other values in these columns are left out. */
  readonly only: Readonly<Record<string, string>>;
  /** Whether a region whose machines are mostly unhealthy shares its traffic with the next nearest regions. */
  readonly spills?: boolean;
}

export const defaultEndpointRules: EndpointRules = { addressColumn: "address", only: { state: "started" } };

/** Regions that became unreachable within this time of each other are equally likely to be running. */
const LOST_TOGETHER_MS = 10_000;

/**
 * Confirmed machines take over from unconfirmed ones only if they already have this share of the weight. Otherwise,
 * replication lag alone could send all traffic to a canary.
 */
const CONFIRMED_SHARE_MIN = 1 / 4;

/** The column that names the worker in tables that do not say which one does. */
export const WORKER_COLUMN = "worker";

export interface ListedMachine extends EndpointBase {
  readonly row: MachineRow;
  /** The row has the values that `EndpointRules.only` requires. */
  readonly isStarted: boolean;
  /**
   * The machine may get traffic. If the app has no healthy machine, Patina fails open, and uses the machines of
   * unreachable workers, registrars and regions. A wrong address costs one failed connection, whereas an empty list
   * causes an outage.
   */
  readonly isUsed: boolean;
  /** Why the machine's health is `critical`. */
  readonly reason?: Reason;
  /** The output of the failed check for which the registrar has stopped the machine. */
  readonly check?: string;
}

/**
 * Evaluates every machine that has an address, including those that get no traffic. `only` limits the result to some
 * regions. `isAccepted` says which rows the caller will keep, because an unconfirmed machine is demoted only in favour
 * of those rows.
 */
export function listMachines(
  regions: readonly RegionMachines[],
  rules: EndpointRules,
  only?: string | readonly string[],
  isAccepted: (row: MachineRow) => boolean = () => true,
): ListedMachine[] {
  const machines = withDemotions(judgeAll(regions, rules, only), regions, isAccepted);
  const used = new Set(toUse(machines.filter((it) => it.isStarted)));
  return machines.map((it) => {
    const { endpoint, row, reason, check } = it;
    // Node 20 takes several times as long for an object that begins with a spread, and this runs for each machine of each answer.
    return {
      row,
      isStarted: it.isStarted,
      isUsed: used.has(it),
      ...endpoint,
      ...(reason && { reason }),
      ...(check !== undefined && { check }),
    };
  });
}

/** Why the row's worker, registrar or region makes it unhealthy, whatever the row's own state is. */
export function reasonFor(region: RegionMachines, row: MachineRow): Reason | undefined {
  return assessRow({ region: region.region, row, hosts: region.hosts }, region.out, defaultEndpointRules).reason;
}

/** Explains in words why a row is unhealthy. Returns undefined for a healthy row. */
export function whyOut(region: RegionMachines, row: MachineRow, rules: EndpointRules): string | undefined {
  const { id, reason } = assessRow({ ...region, row, hosts: region.hosts }, region.out, rules);
  const unmet = firstUnmetColumn(row, rules);
  if (unmet !== undefined) return failedCheck(id, region.out, row) ?? `its ${unmet} is ${String(valueOf(row, unmet))}`;
  if (reason !== undefined) return REASON_TEXTS[reason];
  return addressOf(row, rules) === undefined ? `its ${rules.addressColumn} is empty or invalid` : undefined;
}

/**
 * Returns `passing` for a healthy row, and otherwise the cause. Returns undefined for a row that is not meant to serve,
 * such as a stopped machine. A started row without an address is healthy, because a batch job needs none.
 */
export function troubleOf(
  region: RegionMachines,
  row: MachineRow,
  rules: EndpointRules,
): Cause | "passing" | undefined {
  const { id, reason } = assessRow({ region: region.region, row, hosts: region.hosts }, region.out, rules);
  // A machine that is not started counts as unhealthy only if a failed check has stopped it.
  if (firstUnmetColumn(row, rules) !== undefined)
    return isFailing(failedCheck(id, region.out, row)) ? (reason ?? "failed-check") : undefined;
  return reason ?? (namesAddress(row, rules) && addressOf(row, rules) === undefined ? "invalid-address" : "passing");
}

/** Determines whether an app is unhealthy in one region, from rows that are added a page at a time. */
export class AppTrouble {
  /** The result so far for rows with an address. One healthy row settles it. */
  #addressed: ReturnType<typeof troubleOf>;
  /** The same for rows without an address. */
  #others: ReturnType<typeof troubleOf>;

  add(region: RegionMachines, rules: EndpointRules): void {
    for (const row of region.instances) {
      if (this.#addressed === "passing") return;
      const trouble = troubleOf(region, row, rules);
      if (namesAddress(row, rules)) this.#addressed = trouble ?? this.#addressed;
      else if (this.#others !== "passing") this.#others = trouble ?? this.#others;
    }
  }

  /**
   * Undefined unless the app is unhealthy. Rows without an address are not endpoints, so they count only if the app has
   * no other rows.
   */
  get cause(): Cause | undefined {
    const trouble = this.#addressed ?? this.#others;
    return trouble === "passing" ? undefined : trouble;
  }
}

function namesAddress(row: MachineRow, { addressColumn }: EndpointRules): boolean {
  return (valueOf(row, addressColumn) ?? "") !== "";
}

/**
 * Ranks a row for truncation, where lower is more useful: 0 is healthy, 1 is usable when failing open, 2 is started but
 * excluded, and 3 is not started. A row without an address gets 4 if it is started, and otherwise 5.
 */
export function truncationRankOf(
  { hosts, out }: Omit<RegionMachines, "region">,
  row: MachineRow,
  rules: EndpointRules,
): number {
  const isStarted = firstUnmetColumn(row, rules) === undefined;
  // Parsing the address of every row for each change would take most of the time.
  const address = valueOf(row, rules.addressColumn);
  if (typeof address !== "string" || address === "") return isStarted ? 4 : 5;
  if (!isStarted) return 3;
  const { reason } = assessRow({ region: "", row, hosts }, out, rules);
  if (reason === undefined) return 0;
  return canFailOpen(reason) ? 1 : 2;
}

interface PlacedMachine {
  readonly region: string;
  readonly row: MachineRow;
  readonly hosts: DownWorkers | undefined;
}

interface Judged {
  readonly endpoint: EndpointBase;
  readonly row: MachineRow;
  readonly isStarted: boolean;
  readonly reason: Reason | undefined;
  readonly check: string | undefined;
}

/** The healthy machines or, if there are none, those to which Patina fails open. */
function toUse(started: readonly Judged[]): readonly Judged[] {
  const passing = started.filter(({ reason }) => reason === undefined);
  const lastResort = () => started.filter(({ reason }) => canFailOpen(reason) || reason === "region-lost");
  return passing.length > 0 ? passing : lastResort();
}

function judgeAll(
  regions: readonly RegionMachines[],
  rules: EndpointRules,
  only?: string | readonly string[],
): Judged[] {
  const outs = new Map(regions.map(({ region, out }) => [region, out]));
  const wanted = typeof only === "string" ? [only] : only;
  // `placesOf` lists each machine once, even while two regions have a row for it during a move.
  const machines = placesOf(regions)
    .filter(({ region }) => wanted?.includes(region) ?? true)
    .flatMap((place) => judge(place, outs.get(place.region), rules) ?? []);
  const lost = regions.filter(({ contact }) => contact === "lost");
  return lost.length === 0 ? machines : withLostRegions(machines, lost);
}

/**
 * Makes a lost region's machines critical, but only if a better region can take their traffic: a live region, or one
 * whose last contact was much later. Often only the route to a region's agents is broken, and its machines still work.
 */
function withLostRegions(machines: Judged[], lost: readonly RegionMachines[]): Judged[] {
  const ages = new Map(lost.map(({ region, ageMs = 0 }) => [region, ageMs]));
  // A live region gets -Infinity, so that it beats every lost region by more than `LOST_TOGETHER_MS`.
  const silenceOf = ({ endpoint }: Judged): number => ages.get(endpoint.region) ?? -Infinity;
  const usable = machines.filter(({ isStarted, reason }) => isStarted && (reason === undefined || canFailOpen(reason)));
  const shortestSilenceMs = usable.reduce((least, it) => Math.min(least, silenceOf(it)), Infinity);
  return machines.map((it) =>
    it.isStarted && it.reason === undefined && silenceOf(it) > shortestSilenceMs + LOST_TOGETHER_MS
      ? { ...it, reason: "region-lost", endpoint: { ...it.endpoint, health: "critical" } }
      : it,
  );
}

/**
 * Demotes the machines of unconfirmed workers, whose current rows may not have arrived, so that other machines get
 * their traffic. Demotion only chooses among one region's healthy machines, so it never empties a list or moves traffic
 * to another region. DNS and xDS can use only some kinds of address, so the replacements must have the same kind of
 * address.
 */
function withDemotions(
  machines: Judged[],
  regions: readonly RegionMachines[],
  isAccepted: (row: MachineRow) => boolean,
): Judged[] {
  if (!hasUnconfirmed(regions)) return machines;
  const unconfirmedByRegion = new Map(regions.map(({ region, out }) => [region, out?.unconfirmed ?? {}]));
  const passes = ({ isStarted, reason }: Judged): boolean => isStarted && reason === undefined;
  const isUnconfirmed = ({ endpoint: { region, worker } }: Judged): boolean =>
    worker !== undefined && Object.hasOwn(unconfirmedByRegion.get(region) ?? {}, worker);
  const groupOf = ({ endpoint: { region, host, port } }: Judged): string =>
    `${region} ${isIpv4(host)} ${isIpv6(host)} ${port === undefined}`;
  const weights = new Map<string, { confirmed: number; total: number }>();
  for (const it of machines.filter((each) => passes(each) && isAccepted(each.row))) {
    const { confirmed = 0, total = 0 } = weights.get(groupOf(it)) ?? {};
    const weight = weightOf(it.row);
    weights.set(groupOf(it), { confirmed: confirmed + (isUnconfirmed(it) ? 0 : weight), total: total + weight });
  }
  const isReplaceable = (it: Judged): boolean => {
    const group = weights.get(groupOf(it));
    return group !== undefined && group.confirmed >= group.total * CONFIRMED_SHARE_MIN;
  };
  return machines.map((it) =>
    passes(it) && isUnconfirmed(it) && isReplaceable(it)
      ? { ...it, reason: "unconfirmed", endpoint: { ...it.endpoint, health: "critical" } }
      : it,
  );
}

/** Whether any region reports unconfirmed workers. Only then does `listMachines` depend on `isAccepted`. */
export function hasUnconfirmed(regions: readonly Pick<RegionMachines, "out">[]): boolean {
  return regions.some(({ out }) => out?.unconfirmed !== undefined);
}

/**
 * The rows that are demoted in favour of confirmed machines. `reasonFor` and `whyOut` cannot tell this from a single
 * row.
 */
export function demotedRows(region: RegionMachines, rules: EndpointRules): Set<MachineRow> {
  const machines = hasUnconfirmed([region]) ? listMachines([region], rules, region.region) : [];
  return new Set(machines.filter(({ reason }) => reason === "unconfirmed").map(({ row }) => row));
}

function judge(place: PlacedMachine, out: Out | undefined, rules: EndpointRules): Judged | undefined {
  const { region, row } = place;
  const address = addressOf(row, rules);
  if (address === undefined) return undefined;
  const { host, port } = address;
  const { id, worker, reason } = assessRow(place, out, rules);
  const endpoint: EndpointBase = {
    id,
    region,
    host,
    ...(port === undefined ? {} : { port }),
    ...(worker === undefined ? {} : { worker }),
    health: reason === undefined ? "passing" : "critical",
  };
  const isStarted = firstUnmetColumn(row, rules) === undefined;
  return { endpoint, row, isStarted, reason, check: isStarted ? undefined : failedCheck(id, out, row) };
}

/** Finds a row's id and worker, and any reason that its region reports for not using the machine. */
function assessRow({ row, hosts }: PlacedMachine, out: Out | undefined, rules: EndpointRules) {
  // The keys of `hosts` are the columns that can name a worker. The first one that is set in this row counts.
  const columns = hosts === undefined ? [WORKER_COLUMN] : Object.keys(hosts);
  const column = columns.find((name) => typeof row[name] === "string" && row[name] !== "");
  const worker = column === undefined ? undefined : String(row[column]);
  const isWorkerDown = column !== undefined && worker !== undefined && Object.hasOwn(hosts?.[column] ?? {}, worker);
  const id = machineIdOf(row, rules);
  return { id, worker, reason: reasonOf({ id, worker, isWorkerDown }, out) };
}

/**
 * A user's table may have no `id` column, in which case the address identifies the machine. A row with neither is not
 * an endpoint.
 */
export function machineIdOf(row: MachineRow, { addressColumn }: EndpointRules): string {
  const { id } = row;
  if (typeof id === "string" || typeof id === "number" || typeof id === "bigint") return String(id);
  const address = valueOf(row, addressColumn);
  return typeof address === "string" && address !== "" ? address : "(no id)";
}

/** The first column without the value that the rules ask for. A column that the row lacks is ignored. */
function firstUnmetColumn(row: MachineRow, { only }: EndpointRules): string | undefined {
  return Object.keys(only).find((column) => {
    const value = valueOf(row, column);
    return value !== undefined && value !== only[column];
  });
}

function addressOf(row: MachineRow, { addressColumn }: EndpointRules): Address | undefined {
  const text = valueOf(row, addressColumn);
  return typeof text === "string" ? parseAddress(text) : undefined;
}

/** Reads a column regardless of the case of its name, as SQL does. */
function valueOf(row: MachineRow, column: string): unknown {
  if (column in row) return row[column];
  return row[Object.keys(row).find((name) => name.toLowerCase() === column.toLowerCase()) ?? column];
}
