/**
 * Dials seeds and known addresses while no other member is reachable. Members normally find each other by datagrams. A
 * member without any answer may be cut off, or refused by all others for a reason that only a stream reports: see
 * `self-conflict.ts`.
 */
import type { Now } from "@patina/base";
import type { Member } from "@patina/membership";
import type { AgentConfig } from "../config.js";
import type { PeerStreams } from "./peer-streams.js";
import type { Effect } from "../protocol.js";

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

  /** Dials the next address if it is time. */
  next(gone: readonly Member[], isAlone: boolean, { monotonicMs }: Now): Effect[] {
    this.#lastMs ??= monotonicMs;
    if (isAlone && monotonicMs - this.#lastMs < this.#config.dialSeedEveryMs) return [];
    this.#lastMs = monotonicMs;
    if (!isAlone) return [];
    const addresses = [...new Set([...this.#contacts, ...gone.map(({ address }) => address)])];
    const address = addresses[this.#turn++ % addresses.length];
    return address === undefined ? [] : this.#streams.dialOnce(address);
  }
}
