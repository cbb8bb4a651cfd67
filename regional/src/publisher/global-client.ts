/**
 * The HTTP client with which a region's publisher talks to the routers (the global agents). It sends the region's index
 * rows and heartbeats, and reads the region's part of the index back so that the publisher can audit it. Each method
 * throws the router's error, or `agent-unreachable` after a timeout.
 */
import { PatinaClient, type Sign } from "@patina/api";
import { type IndexParts, must } from "@patina/base";
import { type Answer, API } from "@patina/contract";
import type { Heartbeat, IndexedRow, IndexSums, PublishedHeartbeat, SummaryRow } from "@patina/publisher";
import { GLOBAL_CLUSTER } from "@patina/operator";
import type { PlacementClass } from "../machines/app-reader.ts";
import type { RevokedHosts } from "./revoked-hosts.ts";
import type { RoutersLocalApps } from "./routers-local-apps.ts";
import { PUBLISHER } from "../tier.ts";

export interface GlobalClientOptions {
  /**
   * The routers' URLs, in the region's order of preference. The parameter `to` of the client's methods is an index into
   * this list.
   */
  readonly apis: () => readonly string[];
  readonly region: string;
  /** Increases each time the region is restored from a backup. */
  readonly generation: number;
  /** The region's location, for callers that prefer near regions. */
  readonly location: { readonly lat: number; readonly lon: number } | undefined;
  readonly sign: Sign;
  readonly revokedHosts: RevokedHosts;
  readonly localApps: RoutersLocalApps;
  /**
   * Called when a router has accepted a heartbeat. The router checks the signature's time, so this also confirms the
   * agent's clock.
   */
  readonly onAccepted: () => void;
}

type IndexPage = Answer<typeof API.listPlacements>;

/** An index row as a router sends it. The row of a withdrawn app has no class. */
type WireRow = NonNullable<IndexPage["withdrawn"]>[number] & { readonly class?: string };

/** Typical response sizes, from which the requests' timeouts are computed. */
const BYTES = { sum: 16, pageOfParts: 50_000 } as const;

export class GlobalClient {
  readonly #options: GlobalClientOptions;
  /** The size of the unfinished transfers. On a slow link, even a heartbeat waits behind them. */
  #bytesInTransit = 0;

  constructor(options: GlobalClientOptions) {
    this.#options = options;
  }

  /** Sends one row for each app, with its class (`serving`, `standby` or none) and the time of its latest change. */
  async publish(to: number, rows: readonly SummaryRow[]): Promise<void> {
    const { region, generation } = this.#options;
    const body = {
      region,
      generation,
      rows: rows.map(({ app, class: cls, highWater }) => ({ app, class: cls ?? null, high_water: String(highWater) })),
    };
    await this.#transfer(to, Buffer.byteLength(JSON.stringify(body)), async (client) =>
      client.call(API.publish, { body }),
    );
  }

  async heartbeat(to: number, { highWater, ...beat }: Heartbeat): Promise<void> {
    const { region, generation, location = null } = this.#options;
    const body = { generation, high_water: String(highWater), ...beat, location };
    const client = this.#client(to);
    await this.#options.localApps.beforeHeartbeat(client.url);
    const { revoked } = await client.call(API.heartbeat, { path: { region }, body });
    this.#options.localApps.onHeartbeatAccepted();
    this.#options.onAccepted();
    // `revoked` is a digest of the router's list of revoked hosts, to compare with this agent's list.
    void this.#options.revokedHosts.exchangeIfDifferent(client.url, revoked);
  }

  /**
   * Reads the age and the sender of the region's last heartbeat. Undefined if the router has none from this generation
   * or a newer one.
   */
  async readLastHeartbeat(to: number): Promise<PublishedHeartbeat | undefined> {
    const { region, generation } = this.#options;
    const { regions } = await this.#client(to).call(API.listRegions);
    const known = regions.find((each) => each.region === region);
    if (known === undefined || known.generation < generation) return undefined;
    // A heartbeat lists its sender's URL first.
    return { ageMs: known.ageMs, by: known.apis[0] ?? "" };
  }

  /** Reads a checksum for each of `count` parts of the region's index rows. An audit then reads those that differ. */
  async readSums(to: number, count: number): Promise<IndexSums> {
    const query = { region: this.#options.region, count };
    return this.#transfer(to, count * BYTES.sum, async (client) => client.call(API.sumPlacements, { query }));
  }

  /**
   * Reads the wanted parts of the index, page by page. Rows that change meanwhile may appear in their old or new state.
   */
  async readIndex(to: number, { count, wanted }: IndexParts): Promise<IndexedRow[]> {
    const selection = { region: this.#options.region, count, wanted: wanted.join(".") };
    const rows: IndexedRow[] = [];
    return this.#transfer(to, BYTES.pageOfParts, async (client) => {
      for (let cursor = {}; ;) {
        const page = await client.call(API.listPlacementParts, { query: { ...selection, ...cursor } });
        for (const row of [...(page.withdrawn ?? []), ...page.rows]) rows.push(indexedRowOf(row));
        if (page.next === null) return rows;
        cursor = { after: page.next };
      }
    });
  }

  async #transfer<T>(to: number, bytes: number, send: (client: PatinaClient) => Promise<T>): Promise<T> {
    this.#bytesInTransit += bytes;
    try {
      return await send(this.#client(to));
    } finally {
      this.#bytesInTransit -= bytes;
    }
  }

  /** Creates a client whose timeout leaves time to finish all transfers over a slow network. */
  #client(to: number): PatinaClient {
    const { apis, sign } = this.#options;
    const timeoutMs = PUBLISHER.answerMs + Math.ceil((1000 * this.#bytesInTransit) / PUBLISHER.slowestBytesPerSecond);
    return new PatinaClient(must(apis()[to], "a global agent"), { timeoutMs, sign, cluster: GLOBAL_CLUSTER });
  }
}

function indexedRowOf({ app, class: cls, generation, high_water: highWater }: WireRow): IndexedRow {
  return { app, class: cls as PlacementClass | undefined, generation, highWater: BigInt(highWater) };
}
