/**
 * Feeds one real agent the traffic of a large region. Imitated members answer its probes and comparisons, and send it each change
 * as the protocol would: directly, through relays, or for it to relay. They announce heads, probe it and compare with it.
 */
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { type Change, must, type NodeId, originNode, Ranges, type Rng } from "@patina/base";
import {
  defaultGossipConfig as config,
  type Frame,
  groupCount,
  groupOf,
  intervalOf,
  versionsToRequest,
  NOT_COMPARABLE,
  packChanges,
  RecentOrigins,
} from "@patina/gossip";
import { defaultMembershipConfig } from "@patina/membership";
import { type AuthorityDir, issueMember, MEMBER_DAYS, memberPathsIn } from "@patina/provisioning";
import { type Keyring, readSecurity, type Security } from "@patina/security";
import { newNodeId, systemNow } from "@patina/system";
import { type Host, until } from "@patina/testkit";
import { History } from "./history.ts";
import { StandIn } from "./stand-in.ts";

export interface CrowdOptions {
  /** The real agent, which runs, with its node id and the authority of its region. */
  readonly agent: Host;
  readonly node: NodeId;
  readonly authority: AuthorityDir;
  readonly members: number;
  /** Hosts that have come and gone. */
  readonly formerHosts: number;
  readonly machines: number;
  readonly dir: string;
  readonly rng: Rng;
}

const RUMOURS_PER_DATAGRAM = 10;
const SETTLE_WITHIN_MS = 120_000;

export class Crowd {
  readonly #options: CrowdOptions;
  readonly #standIns = new Map<NodeId, StandIn>();
  #history: History | undefined;
  #recent: RecentOrigins | undefined;
  /** The other members of the agent's group; all members in a small region. */
  #group: StandIn[] = [];
  #groups = 1;
  #rounds: NodeJS.Timeout | undefined;
  #pings = 0;

  constructor(options: CrowdOptions) {
    this.#options = options;
  }

  /** Bytes of frames that the agent has sent and received. */
  get bytes(): number {
    return [...this.#standIns.values()].reduce((sum, { bytes }) => sum + bytes, 0);
  }

  /** Resolves when the agent knows all members and has all rows. */
  async start(): Promise<void> {
    const { agent, members, machines, formerHosts, rng } = this.#options;
    const { keyring } = await this.#securityOf(newNodeId());
    for (let n = 1; n < members; n++) await this.#addStandIn(n, keyring);
    const history = (this.#history = new History([...this.#standIns.keys()], machines, rng));
    history.begin(formerHosts);
    this.#recent = new RecentOrigins(history.held, config);
    this.#groups = members > config.directMembersMax ? groupCount(members, 1) : 1;
    this.#group = [...this.#standIns.values()].filter(({ member }) => this.#isInGroup(member.nodeId));
    await this.#introduce();
    await until("the agent has dialed its group", () => this.#group.every((it) => it.isConnected), SETTLE_WITHIN_MS);
    await this.untilHeld();
    for (const standIn of this.#connected()) standIn.dial();
    this.#rounds = setInterval(() => this.#round(), 1000);
    await agent.ready();
  }

  async untilHeld(): Promise<void> {
    const { agent } = this.#options;
    const holdsAll = async (): Promise<boolean> => {
      await delay(1000); // The answer names every origin.
      const { holdings } = await agent.digest().catch(() => ({ holdings: {} as Record<string, number> }));
      return [...this.#held.all()].every(([origin, { head }]) => (holdings[origin] ?? 0) >= head);
    };
    await until("the agent holds every change", holdsAll, SETTLE_WITHIN_MS);
  }

  /** Random members change their machines at this rate. */
  async write(perSecond: number, seconds: number): Promise<void> {
    const history = must(this.#history, "a started crowd");
    const lately: Change[] = [];
    const announced = Math.ceil((perSecond * config.headsEveryMs) / 1000);
    const announcing = setInterval(
      () => this.#announce(lately.slice(-announced)),
      config.headsEveryMs / config.headsFanout,
    );
    const isBusy = (perSecond * config.busyWindowMs) / 1000 >= config.busyFromFrames;
    const beganMs = performance.now();
    for (let n = 0; n < perSecond * seconds; n++) {
      const leftMs = beganMs + (n * 1000) / perSecond - performance.now();
      if (leftMs > 0) await delay(leftMs);
      const change = history.next();
      this.#deliver(change, isBusy);
      lately.push(change);
    }
    clearInterval(announcing);
  }

  async stop(): Promise<void> {
    clearInterval(this.#rounds);
    await Promise.all([...this.#standIns.values()].map(async (standIn) => standIn.stop()));
  }

  get #held(): History["held"] {
    return must(this.#history, "a started crowd").held;
  }

  async #securityOf(node: NodeId): Promise<Security> {
    const dir = join(this.#options.dir, node);
    await issueMember(dir, this.#options.authority, { role: "regional", node, days: MEMBER_DAYS });
    return readSecurity(memberPathsIn(dir), "iad", "regional");
  }

  async #addStandIn(n: number, keyring: Keyring): Promise<void> {
    const { agent } = this.#options;
    const node = newNodeId();
    const standIn = new StandIn({
      cluster: { name: "iad", generation: 1 },
      // The agent's port is free on all other loopback addresses.
      address: agent.gossip.replace(agent.ip, `127.1.${Math.floor(n / 250)}.${1 + (n % 250)}`),
      node,
      keyring,
      credentials: async () => (await this.#securityOf(node)).credentials,
      agent: { node: this.#options.node, address: agent.gossip },
      onFrame: (to, frame) => this.#answer(to, frame),
    });
    this.#standIns.set(standIn.member.nodeId, standIn);
    await standIn.start();
  }

  async #introduce(): Promise<void> {
    const { agent } = this.#options;
    const knowsAll = async (): Promise<boolean> => {
      const known = new Set((await agent.members().catch(() => [])).map(({ nodeId }) => nodeId));
      const unknown = [...this.#standIns.values()].filter(({ member }) => !known.has(member.nodeId));
      const isDone = unknown.length === 0;
      while (unknown.length > 0) {
        const [sender, ...others] = unknown.splice(0, RUMOURS_PER_DATAGRAM);
        sender?.tell(others.map(({ member }) => ({ kind: "rumour", member })));
        await delay(5);
      }
      return isDone;
    };
    await until("the agent knows all members", knowsAll, SETTLE_WITHIN_MS);
  }

  #isInGroup(node: NodeId): boolean {
    return groupOf(node, this.#groups) === groupOf(this.#options.node, this.#groups);
  }

  #connected(): StandIn[] {
    return [...this.#standIns.values()].filter(({ isConnected }) => isConnected);
  }

  /** A busy writer sends its change to one relay of a group, and only its head to the other. */
  #deliver(change: Change, isBusy: boolean): void {
    const { rng } = this.#options;
    const [writer, changes] = [originNode(change.origin), [change]];
    if (this.#isInGroup(writer)) return this.#standIns.get(writer)?.send({ kind: "changes", changes });
    const interval = intervalOf(groupOf(this.#options.node, this.#groups), this.#groups);
    for (let copy = 0; copy < config.relaysPerGroup; copy++) {
      const [via, isOwnTurn] = [rng.pick(this.#group), rng.below(this.#group.length + 1) === 0];
      if (!isBusy || copy === 0)
        via?.send(isOwnTurn ? { kind: "relay", interval, changes } : { kind: "changes", changes });
      else if (isOwnTurn) via?.send({ kind: "heads", heads: new Map([[change.origin, change.version]]) });
    }
  }

  #announce(changes: readonly Change[]): void {
    if (this.#groups === 1 || changes.length === 0) return;
    const heads = new Map(changes.map(({ origin, version }) => [origin, version]));
    this.#options.rng.pick(this.#group)?.send({ kind: "heads", heads });
  }

  #round(): void {
    const { rng } = this.#options;
    this.#recent?.startNewPeriodIfDue(systemNow());
    for (let n = 0; n < defaultMembershipConfig.probesPerInterval; n++) rng.pick(this.#group)?.ping(++this.#pings);
    rng.pick(this.#group)?.send(this.#sum(false));
  }

  #sum(isReply: boolean): Frame {
    return { kind: "sum", holdingsHash: this.#held.hash(), digest: NOT_COMPARABLE, isReply, isDurable: true };
  }

  #answer(to: StandIn, frame: Frame): void {
    const history = must(this.#history, "a started crowd");
    const flags = { isReply: false, isDurable: true };
    if (frame.kind === "changes" || frame.kind === "relay") return frame.changes.forEach((it) => history.add(it));
    if (frame.kind === "holdings" || frame.kind === "recent") {
      // The agent has enlisted before it knew any member.
      const own = [...frame.holdings].filter(([origin]) => originNode(origin) === this.#options.node);
      const wants = versionsToRequest(history.held, new Map(own), config.wantVersionsMax, () => Ranges.empty);
      if (wants.length > 0) to.send({ kind: "want", wants });
    } else if (frame.kind === "sum" && !frame.isReply) {
      if (frame.holdingsHash === history.held.hash()) return to.send(this.#sum(true));
      const recent = this.#recent?.shortReport();
      to.send(
        recent ? { kind: "recent", ...recent, ...flags } : { kind: "holdings", holdings: history.held.all(), ...flags },
      );
    } else if (frame.kind === "mark-want") {
      const marks = history.held
        .originsOf(to.member.nodeId)
        .map((origin) => ({ origin, head: history.held.get(origin)?.head ?? 0, ageMs: 0 }));
      const own = { isStale: false, isUnfitToPublish: false, lapses: { leases: 0, isPartial: false } };
      to.send({ kind: "mark", stamp: frame.stamp, ...own, marks, heads: new Map() });
    } else if (frame.kind === "holdings-want") {
      to.send({ kind: "holdings", holdings: history.held.all(), ...flags });
    } else if (frame.kind === "want") {
      const changes = frame.wants.flatMap((want) => history.find(want));
      for (const batch of packChanges(changes, config.frameBytesMax)) to.send({ kind: "changes", changes: batch });
      to.send({ kind: "repaired", isComplete: true });
    }
  }
}
