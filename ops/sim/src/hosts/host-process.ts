/** One run of a simulated host's agent: the production agent, store and life cycle, joined as the daemon joins them. */
import { readFileSync } from "node:fs";
import {
  AppError,
  type Now,
  type ReachSignals,
  type ReplicaState,
  replicaStateOf,
  type Rng,
  signalsOf,
  type Write,
  type WriteOutcome,
} from "@patina/base";
import { type AskHost, defaultEndpointRules, listMachines } from "@patina/endpoints";
import { type FindingName, severityOf } from "@patina/health";
import type { Member } from "@patina/membership";
import { type HostAgent, SCHEMA_FILES, type RouterReports, WorkerTracking } from "@patina/regional/hosts";
import { type AgentEvent, defaultAgentConfig, type NodeInput, SingleThread } from "@patina/replication";
import { ReplicatedDatabase } from "@patina/database";
import { SIM_CLUSTER } from "../cluster.ts";
import { hexDigits } from "../machine/machine.ts";

export const REGION_SCHEMA = SCHEMA_FILES.map((file) => readFileSync(file, "utf8")).join("\n");

/** What outlasts a run. */
export interface HostDisk {
  readonly path: string;
  readonly nodeId: string;
  remembered: readonly Member[];
  silent: readonly string[];
  /** The disk refuses its clients' writes. */
  isFull?: boolean;
  /** The disk also refuses replicated changes and the agent's own records, as a real full disk does. */
  refusesAll?: boolean;
}

export interface HostProcessOptions {
  readonly disk: HostDisk;
  readonly worker: string;
  readonly address: string;
  readonly seeds: readonly string[];
  readonly rng: Rng;
  readonly now: () => Now;
  readonly witness: RouterReports;
  readonly askHost: AskHost;
  /** Gives an input to this process, after the present one. */
  readonly give: (input: NodeInput) => void;
}

const QUIET = { debug: () => undefined, info: () => undefined, warn: () => undefined };

class FillingStore extends ReplicatedDatabase {
  hostDisk: HostDisk | undefined;

  override get refusesWrites(): boolean {
    return this.hostDisk?.isFull === true || this.hostDisk?.refusesAll === true;
  }

  override commit(...args: Parameters<ReplicatedDatabase["commit"]>): WriteOutcome[] {
    this.#assertHasRoom();
    return super.commit(...args);
  }

  override apply(...args: Parameters<ReplicatedDatabase["apply"]>): ReturnType<ReplicatedDatabase["apply"]> {
    this.#assertHasRoom();
    return super.apply(...args);
  }

  override renew(): void {
    this.#assertHasRoom();
    super.renew();
  }

  #assertHasRoom(): void {
    if (this.hostDisk?.refusesAll === true) throw new AppError("store-failed", "the disk is full");
  }
}

export class HostProcess implements HostAgent {
  readonly database: FillingStore;
  readonly agent: SingleThread;
  readonly replica: ReplicaState;
  readonly parts: WorkerTracking;
  readonly nodeId: string;
  readonly now: () => Now;
  readonly deadAtLastStop: ReadonlySet<string>;
  readonly addressesAtLastStop: ReadonlyMap<string, string>;
  readonly credentials = {};
  readonly log = QUIET;
  readonly events = { recordDone: async (): Promise<void> => undefined };
  readonly #options: HostProcessOptions;
  readonly #listeners: ((event: AgentEvent) => void)[] = [];
  readonly #faults = new Map<FindingName, () => string | undefined>();
  readonly #waiting = new Map<number, (outcome: WriteOutcome) => void>();
  #assertMayWrite: (write: Write) => void = () => undefined;
  #unreadyReasons: () => readonly string[] = () => [];
  #reach: ReachSignals = { isInMinority: () => false, unverifiedSinceMs: () => undefined };
  #tickets = 0;

  constructor(options: HostProcessOptions) {
    const { disk, worker, address, seeds, rng, now, witness, askHost } = options;
    const { path, nodeId, remembered } = disk;
    this.#options = options;
    [this.nodeId, this.now] = [nodeId, now];
    this.deadAtLastStop = new Set(remembered.flatMap((it) => (it.state === "dead" ? it.nodeId : [])));
    this.addressesAtLastStop = new Map(remembered.map((it) => [it.nodeId, it.address]));
    const [cluster, newDbId] = [SIM_CLUSTER, () => hexDigits(rng, 16)];
    this.database = new FillingStore({
      path,
      cluster,
      node: nodeId,
      worker,
      newDbId,
      place: address,
      schemaSql: REGION_SCHEMA,
    });
    this.database.hostDisk = disk;
    const self = { nodeId, boot: now().wallMs, address, meta: { api: address } };
    const [database, config] = [this.database, defaultAgentConfig];
    this.agent = new SingleThread({ cluster, self, seeds, remembered, database, config, rng: rng.fork() });
    const reach: ReachSignals = {
      isInMinority: () => this.#reach.isInMinority(),
      unverifiedSinceMs: () => this.#reach.unverifiedSinceMs(),
    };
    this.replica = replicaStateOf(signalsOf({ nodeId, agent: this.agent, database, ...reach }));
    const savedDownNodes = { read: () => disk.silent, save: (nodes: readonly string[]) => void (disk.silent = nodes) };
    this.parts = new WorkerTracking(this, {
      rules: defaultEndpointRules,
      ownAddress: address,
      routerReports: witness,
      askHost,
      savedDownNodes,
    });
  }

  get isContested(): boolean {
    return this.agent.isContested;
  }

  get freshness(): HostAgent["freshness"] {
    return this.agent.freshness;
  }

  get lapses(): HostAgent["lapses"] {
    return this.agent.lapses;
  }

  get isReady(): boolean {
    return this.replica.may("be-ready") && this.#unreadyReasons().length === 0;
  }

  get isMinority(): boolean {
    return this.replica.is("minority");
  }

  /** The ids of the machines that pass here. */
  passing(): string[] {
    const rows = this.database.read("SELECT id, worker, state, address FROM machines ORDER BY id");
    const instances = rows.map(([id, worker, state, address]) => ({ id, worker, state, address }));
    const region = {
      region: SIM_CLUSTER.name,
      instances,
      ...this.parts.availability.reasonsToAvoid(instances, ["worker"]),
    };
    return listMachines([region], defaultEndpointRules).flatMap(({ id, health, isStarted }) =>
      isStarted && health === "passing" ? id : [],
    );
  }

  /** What makes `patina status` fail at this agent: its findings, and enlisted members that do not answer. */
  problems(): string[] {
    const found = [...this.#faults].flatMap(([name, text]) => (severityOf(name) === "problem" && text() ? name : []));
    const heard = new Set([this.nodeId, ...this.members().flatMap((it) => (it.state === "alive" ? it.nodeId : []))]);
    return [...found, ...(this.database.members.roster().every((node) => heard.has(node)) ? [] : ["silent-member"])];
  }

  members(): readonly Member[] {
    return this.agent.members();
  }

  hasCaughtUpWith(node: string, untilMs?: number): boolean {
    return this.agent.hasCaughtUpWith(node, untilMs);
  }

  async write(write: Write): Promise<WriteOutcome> {
    this.#assertMayWrite(write);
    if (this.database.refusesWrites) return { ok: false, error: new AppError("not-ready", "the disk is full") };
    const ticket = ++this.#tickets;
    this.#options.give({ kind: "write", writes: [{ ticket, write }] });
    return new Promise((resolve) => this.#waiting.set(ticket, resolve));
  }

  onOutcome(ticket: number, outcome: WriteOutcome): void {
    this.#waiting.get(ticket)?.(outcome);
    this.#waiting.delete(ticket);
  }

  onEvent(listener: (event: AgentEvent) => void): void {
    this.#listeners.push(listener);
  }

  emit(event: AgentEvent): void {
    for (const listener of this.#listeners) listener(event);
  }

  watchFinding(name: FindingName, text: () => string | undefined): void {
    this.#faults.set(name, text);
  }

  /** `problems` reads every finding anew. */
  checkFindingNow(): void {}

  guardWrites(assert: (write: Write) => void): void {
    this.#assertMayWrite = assert;
  }

  guardReadiness(reasons: () => readonly string[]): void {
    this.#unreadyReasons = reasons;
  }

  watchReach(signals: ReachSignals): void {
    this.#reach = signals;
  }

  recheckMembers(nodes: readonly string[]): void {
    this.#options.give({ kind: "recheck", nodes });
  }

  close(): void {
    this.#options.disk.remembered = this.members();
    this.database.close();
  }
}
