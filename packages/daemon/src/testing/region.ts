/** A region of real agents in one process. Each has a directory that can be stopped, copied and put back. */
import { cpSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type AgentConfig, type AgentEvent, defaultAgentConfig } from "@patina/replication";
import { must, type RowWrite } from "@patina/base";
import { DataDir } from "@patina/data-dir";
import { freePorts } from "@patina/security/testing";
import { ReplicatedDatabase } from "@patina/database";
import { systemNow, newDbId } from "@patina/system";
import { expect, vi } from "vitest";
import { AgentDriver } from "../agent-driver.ts";

const CLUSTER = { name: "iad", generation: 1 };
const SCHEMA = "CREATE TABLE notes (id TEXT NOT NULL PRIMARY KEY);";

/** Much of what an agent does waits for its next round, which takes a second in production. */
export const QUICK_ROUNDS = { ...defaultAgentConfig.gossip, syncIntervalMinMs: 50, syncIntervalMaxMs: 100 };

export interface Member {
  readonly driver: AgentDriver;
  readonly database: ReplicatedDatabase;
  readonly events: AgentEvent[];
}

export class Region {
  readonly #dir = mkdtempSync(join(tmpdir(), "patina-region-"));
  readonly #addresses: readonly string[];
  readonly #running = new Map<number, Member & { readonly stop: () => Promise<void> }>();
  readonly #config: AgentConfig;

  private constructor(addresses: readonly string[], config: AgentConfig) {
    this.#addresses = addresses;
    this.#config = config;
  }

  static async of(members: number, config: AgentConfig = defaultAgentConfig): Promise<Region> {
    const port = await freePorts(members);
    return new Region(
      Array.from({ length: members }, (_, n) => `127.0.0.1:${port + n}`),
      config,
    );
  }

  get members(): readonly Member[] {
    return [...this.#running.values()];
  }

  addressOf(node: number): string {
    return must(this.#addresses[node], "an address");
  }

  async start(node: number, config = this.#config, seeds = this.#addresses): Promise<Member> {
    const dataDir = new DataDir(this.#dirOf(node), systemNow().wallMs);
    const { nodeId } = dataDir.identity;
    const database = new ReplicatedDatabase({
      path: dataDir.databasePath,
      cluster: CLUSTER,
      node: nodeId,
      newDbId,
      schemaSql: SCHEMA,
    });
    const address = this.addressOf(node);
    const gossip = { address, advertise: address, seeds };
    const driver = await AgentDriver.start({ dataDir, database, gossip, api: "", config });
    const events: AgentEvent[] = [];
    driver.onEvent((event) => events.push(event));
    const stop = async (): Promise<void> => {
      await driver.stop();
      database.close();
      dataDir.close();
    };
    const member = { driver, database, events, stop };
    this.#running.set(node, member);
    return member;
  }

  async stop(node: number): Promise<void> {
    await must(this.#running.get(node), "a running agent").stop();
    this.#running.delete(node);
  }

  copyDisk(node: number): void {
    cpSync(this.#dirOf(node), `${this.#dirOf(node)}.copy`, { recursive: true });
  }

  putDiskBack(node: number): void {
    rmSync(this.#dirOf(node), { recursive: true });
    cpSync(`${this.#dirOf(node)}.copy`, this.#dirOf(node), { recursive: true });
  }

  async close(): Promise<void> {
    for (const node of [...this.#running.keys()]) await this.stop(node);
    rmSync(this.#dir, { recursive: true, force: true });
  }

  #dirOf(node: number): string {
    return join(this.#dir, String(node));
  }
}

/** All agents have exactly these rows and the same digest, and none has reported a divergence. */
export async function expectEverywhere({ members }: Region, ids: readonly string[]): Promise<void> {
  const expected = [...ids].sort();
  const check = (): void => {
    for (const member of members) expect(idsIn(member)).toEqual(expected);
    const digests = new Set(members.map(({ database }) => database.comparableDigest()));
    expect([digests.size, digests.has(undefined)]).toEqual([1, false]);
  };
  await vi.waitFor(check, { timeout: 40_000, interval: 50 }).catch((cause: unknown) => {
    throw new Error("not within 40 s", { cause });
  });
  expect(members.flatMap(({ events }) => events.filter(({ kind }) => kind === "divergence"))).toEqual([]);
}

/** Writes or deletes these notes in one transaction. */
export async function write({ driver }: Member, ids: readonly string[], deleted = false): Promise<void> {
  const rows = ids.map((id): RowWrite => ({ table: "notes", values: { id }, ...(deleted ? { deleted } : {}) }));
  const outcome = await driver.write({ kind: "rows", rows });
  if (!outcome.ok) throw outcome.error;
}

function idsIn({ database }: Member): string[] {
  return database
    .read("SELECT id FROM notes")
    .map(([id]) => String(id))
    .sort();
}
