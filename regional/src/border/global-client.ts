/**
 * Talks to the global agents for the border: sends rows and heartbeats, and reads the region's part of the index. Each method
 * throws the global agent's error, and `agent-unreachable` after a timeout.
 */
import { PatinaClient, type Sign } from "@patina/api";
import { must } from "@patina/base";
import { type Answer, API } from "@patina/contract";
import type { Heartbeat, IndexedRow, PublishedHeartbeat, SummaryRow } from "@patina/summary";
import type { PlacementClass } from "../machines/detail.js";
import type { RevokedHosts } from "./revoked-hosts.js";
import { BORDER } from "../tier.js";

export interface GlobalClientOptions {
  /** In the region's order of preference. `to` in the methods below is an index into this list. */
  readonly apis: () => readonly string[];
  readonly region: string;
  readonly generation: number;
  /** The region's location, for callers that prefer near regions. */
  readonly location: { readonly lat: number; readonly lon: number } | undefined;
  readonly sign: Sign;
  readonly revokedHosts: RevokedHosts;
}

type IndexPage = Answer<typeof API.listPlacements>;

/** A removed row has no class. */
type WireRow = NonNullable<IndexPage["withdrawn"]>[number] & { readonly class?: string };

export class GlobalClient {
  readonly #options: GlobalClientOptions;

  constructor(options: GlobalClientOptions) {
    this.#options = options;
  }

  async publish(to: number, rows: readonly SummaryRow[]): Promise<void> {
    const { region, generation } = this.#options;
    const body = {
      region,
      generation,
      rows: rows.map(({ app, class: cls, highWater }) => ({ app, class: cls ?? null, high_water: String(highWater) })),
    };
    await this.#client(to).call(API.publish, { body });
  }

  async heartbeat(to: number, { highWater, ...beat }: Heartbeat): Promise<void> {
    const { region, generation, location = null } = this.#options;
    const body = { generation, high_water: String(highWater), ...beat, location };
    const client = this.#client(to);
    const { revoked } = await client.call(API.heartbeat, { path: { region }, body });
    void this.#options.revokedHosts.compare(client.url, revoked);
  }

  /** The region's last heartbeat at the global tier, if it is of this generation or a newer one. */
  async readStanding(to: number): Promise<PublishedHeartbeat | undefined> {
    const { region, generation } = this.#options;
    const { regions } = await this.#client(to).call(API.listRegions);
    const known = regions.find((each) => each.region === region);
    if (known === undefined || known.generation < generation) return undefined;
    return { ageMs: known.ageMs, by: known.apis[0] ?? "" };
  }

  /** Reads page by page. Rows that change meanwhile may appear in their old or new state. */
  async readIndex(to: number): Promise<IndexedRow[]> {
    const client = this.#client(to);
    const read: WireRow[] = [];
    for (let after: string | null | undefined = undefined; after !== null;) {
      const from: { withdrawn?: true; after?: string } = after === undefined ? { withdrawn: true } : { after };
      const query = { region: this.#options.region, ...from };
      const { rows, withdrawn = [], next }: IndexPage = await client.call(API.listPlacements, { query });
      read.push(...withdrawn, ...rows);
      after = next;
    }
    return read.map(({ app, class: cls, generation, high_water: highWater }) => {
      return { app, class: cls as PlacementClass | undefined, generation, highWater: BigInt(highWater) };
    });
  }

  #client(to: number): PatinaClient {
    const { apis, sign } = this.#options;
    return new PatinaClient(must(apis()[to], "a global agent"), { timeoutMs: BORDER.answerMs, sign });
  }
}
