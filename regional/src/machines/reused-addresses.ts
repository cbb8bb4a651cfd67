/**
 * Finds the machines of dead workers whose addresses belong to someone else now, so that lookups do not fail open to
 * them. `newOwnerOfAddress` decides. This class reads the rows for it, and notices when a result may have changed.
 * While no worker is dead, it reads and keeps nothing.
 */
import { isDeepStrictEqual } from "node:util";
import type { ChangedRow, SqlValue } from "@patina/base";
import { quoteName, SCHEMAS_TABLE_NAME } from "@patina/database";
import {
  addressOf,
  type AddressUse,
  type EndpointRules,
  formatAddress,
  hasFailingTag,
  isStartedRow,
  machineIdOf,
  type MachineRow,
  newOwnerOfAddress,
  type OutOfService,
  readColumn,
} from "@patina/endpoints";
import type { HostAgent } from "./host-agent.ts";
import { instanceOf, readInstance, withoutLongValues } from "./instances.ts";
import { workerColumn } from "./machines.ts";
import type { WorkerLiveness } from "./worker-liveness.ts";

/** The apps that listen at each `HOST:PORT`. */
type AppsByAddress = ReadonlyMap<string, readonly string[]>;

/** A machine table's columns, quoted for SQL. */
type Columns = Record<"app" | "worker" | "address", string>;

export class ReusedAddresses {
  readonly #database: HostAgent["database"];
  readonly #liveness: WorkerLiveness;
  readonly #rules: EndpointRules;
  readonly #onChanged: (deadWorkers: readonly string[]) => void;
  /** For each dead worker that has appeared in a response, the hosts in its machines' addresses. */
  readonly #hostsInResponses = new Map<string, Set<string>>();
  /** The machines of the running workers at those hosts. */
  readonly #registeredBy = new Map<string, AppsByAddress>();

  constructor(
    daemon: Pick<HostAgent, "database" | "onEvent">,
    liveness: WorkerLiveness,
    rules: EndpointRules,
    onChanged: (deadWorkers: readonly string[]) => void,
  ) {
    this.#database = daemon.database;
    this.#liveness = liveness;
    this.#rules = rules;
    this.#onChanged = onChanged;
    liveness.onAddressUseChanged((before) => this.#onAddressUseChanged(before));
    daemon.onEvent((event) => {
      if (event.kind === "changed" && this.#registeredBy.size > 0) this.#onChangedRows(event.rows);
    });
  }

  /** Returns such machines among `machines`, as in `{ "iad-2": { "payroll-1": "iad-3" } }`. */
  among(
    machines: readonly MachineRow[],
    workers: readonly string[],
    columns: readonly string[],
  ): OutOfService["reused"] {
    const use = this.#liveness.addressUse;
    if (use.dead.size === 0 || !workers.some((it) => use.dead.has(it))) return undefined;
    const { apps } = this.#database;
    const appColumns = apps.machineTables().map((table) => apps.appColumn(table) ?? "app");
    const sharedByWorkerAndApp = new Map<string, AppsByAddress>();
    const found = new Map<string, [id: string, owner: string][]>();
    for (const row of machines) {
      const worker = firstValue(row, columns);
      const address = use.dead.has(worker) && isStartedRow(row, this.#rules) && addressOf(row, this.#rules);
      if (!address) continue;
      this.#hostsInResponses.getOrInsertComputed(worker, () => new Set()).add(address.host);
      const [app, text] = [firstValue(row, appColumns), formatAddress(address.host, address.port)];
      const owner = newOwnerOfAddress({ worker, app, address }, use, {
        appsOf: (it) => this.#registeredBy.getOrInsertComputed(it, () => this.#readWorker(it)).get(text) ?? [],
        isShared: () =>
          sharedByWorkerAndApp
            .getOrInsertComputed(JSON.stringify([worker, app]), () => this.#readShared(worker, app))
            .has(text),
      });
      if (owner !== undefined) found.getOrInsert(worker, []).push([machineIdOf(row, this.#rules), owner]);
    }
    if (found.size === 0) return undefined;
    return Object.fromEntries([...found].map(([worker, owners]) => [worker, Object.fromEntries(owners)]));
  }

  #onAddressUseChanged(before: AddressUse): void {
    const { dead, running } = this.#liveness.addressUse;
    const hasChanged = (host: string): boolean => !isDeepStrictEqual(before.running.get(host), running.get(host));
    const affected = [...this.#hostsInResponses].flatMap(([worker, hosts]) =>
      !isDeepStrictEqual(before.dead.get(worker), dead.get(worker)) || hosts.values().some(hasChanged) ? worker : [],
    );
    for (const worker of affected) this.#hostsInResponses.delete(worker);
    const needed = new Set(this.#hostsInResponses.values().flatMap((hosts) => this.#runningAt(hosts)));
    for (const worker of this.#registeredBy.keys()) if (!needed.has(worker)) this.#registeredBy.delete(worker);
    if (affected.length > 0) this.#onChanged(affected);
  }

  #onChangedRows(rows: readonly ChangedRow[]): void {
    const database = this.#database;
    const machineTables = database.apps.machineTables();
    const machineRows = rows.filter(({ table }) => machineTables.includes(table));
    const isNewSchema = rows.some(({ table }) => table === SCHEMAS_TABLE_NAME);
    // A row that is deleted or handed over no longer names its worker, so it is recognised by its app.
    const formerApps = new Set(machineRows.map(({ appBefore }) => appBefore));
    const presentWorkers = new Set(
      machineRows.map(({ table, key }) => readInstance(database, table, key)?.[workerColumn(database, table) ?? ""]),
    );
    const changed = new Set<string>();
    for (const [worker, before] of this.#registeredBy) {
      const hadApp = before.values().some((apps) => apps.some((it) => formerApps.has(it)));
      if (!isNewSchema && !hadApp && !presentWorkers.has(worker)) continue;
      const after = this.#readWorker(worker);
      this.#registeredBy.set(worker, after);
      if (!isDeepStrictEqual(before, after)) changed.add(worker);
    }
    if (changed.size === 0) return;
    const affected = [...this.#hostsInResponses].flatMap(([worker, hosts]) =>
      this.#runningAt(hosts).some((it) => changed.has(it)) ? worker : [],
    );
    this.#onChanged(affected);
  }

  #runningAt(hosts: ReadonlySet<string>): string[] {
    const { running } = this.#liveness.addressUse;
    return [...hosts].flatMap((host) => running.get(host) ?? []);
  }

  #readWorker(name: string): AppsByAddress {
    return this.#read(({ worker }) => `${worker} = ?`, [name]);
  }

  /** Reads the machines with which other workers register the app at one of this worker's addresses. */
  #readShared(name: string, appName: string): AppsByAddress {
    return this.#read(
      ({ app, worker, address }, table) =>
        `${app} = ? AND ${worker} <> ? AND ${address} IN (SELECT ${address} FROM ${table} WHERE ${worker} = ?)`,
      [appName, name, name],
    );
  }

  #read(where: (columns: Columns, table: string) => string, params: readonly SqlValue[]): AppsByAddress {
    const [database, rules] = [this.#database, this.#rules];
    const found = new Map<string, string[]>();
    for (const table of database.apps.machineTables()) {
      const columns = database.columns(table);
      const [app, worker] = [database.apps.appColumn(table) ?? "app", workerColumn(database, table)];
      if (worker === undefined || !columns.some((it) => it.toLowerCase() === rules.addressColumn.toLowerCase()))
        continue;
      const quoted = { app: quoteName(app), worker: quoteName(worker), address: quoteName(rules.addressColumn) };
      const sql = `SELECT ${withoutLongValues(columns)} FROM ${quoteName(table)} WHERE ${where(quoted, quoteName(table))}`;
      for (const row of database.read(sql, params).map((values) => instanceOf(columns, values))) {
        // A machine that fails its check may still accept connections.
        const address = (isStartedRow(row, rules) || hasFailingTag(row)) && addressOf(row, rules);
        if (address) found.getOrInsert(formatAddress(address.host, address.port), []).push(firstValue(row, [app]));
      }
    }
    return found;
  }
}

/** Reads the column that the row's table has, since each machine table may name it differently. */
function firstValue(row: MachineRow, columns: readonly string[]): string {
  for (const column of columns) {
    const value = readColumn(row, column);
    if (typeof value === "number" || (typeof value === "string" && value !== "")) return String(value);
  }
  return "";
}
