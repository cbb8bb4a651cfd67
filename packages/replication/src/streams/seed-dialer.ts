/**
 * Dials the seeds and other known addresses, one at a time, while this agent can reach no other member.
 *
 * Members normally find each other by datagrams. But if this host's disk was cloned and the clone started later, the
 * members take this process's datagrams for replays, and ignore them. They can explain that only over a connection
 * (stream), so without these dials, this process would never learn why it is alone.
 */
import type { Now } from "@patina/base";
import type { Member } from "@patina/membership";
import type { AgentConfig } from "../config.ts";
import type { PeerStreams } from "./peer-streams.ts";
import type { Effect } from "../protocol.ts";

export class SeedDialer {
  /** Seeds, and the addresses of members from the last run. */
  readonly #contacts: readonly string[];
  readonly #streams: PeerStreams;
  readonly #config: AgentConfig;
  #turn = 0;
  /** When another member was last reachable, or an address was last dialed. */
  #lastMs: number | undefined;

  constructor(contacts: readonly string[], streams: PeerStreams, config: AgentConfig) {
    this.#contacts = contacts;
    this.#streams = streams;
    this.#config = config;
  }

  /** `knownMembers` are all unreachable while this agent is alone, so their addresses are dialed too. */
  dialNextIfDue(knownMembers: readonly Member[], isAlone: boolean, { monotonicMs }: Now): Effect[] {
    this.#lastMs ??= monotonicMs;
    if (isAlone && monotonicMs - this.#lastMs < this.#config.dialSeedEveryMs) return [];
    // The wait also restarts while members are reachable, so the first dial comes `dialSeedEveryMs` after losing them.
    this.#lastMs = monotonicMs;
    if (!isAlone) return [];
    const addresses = [...new Set([...this.#contacts, ...knownMembers.map(({ address }) => address)])];
    const address = addresses[this.#turn++ % addresses.length];
    return address === undefined ? [] : this.#streams.dialOnce(address);
  }
}
