/**
 * Updates rows with `If-Match`, two clients a row, and all writes of a row at the same agent. Each write names the write that it
 * has read, so an acknowledged write that is not behind the last one was lost.
 */
import type { Rng } from "@patina/base";
import { type History, isKept, type Write } from "../history.ts";
import type { Region } from "../agents.ts";
import type { Client, Rows } from "./client.ts";
import { type Found, putRow, readRow } from "./objects.ts";

interface Update {
  readonly write: Write;
  /** The write that the client has read before; empty for the first write of a row. */
  readonly read: string;
}

export class ConditionalClient implements Client {
  readonly name = "conditional writes";
  readonly perSecond = 8;
  readonly #region: Region;
  readonly #history: History;
  readonly #rng: Rng;
  /** By row and write. */
  readonly #updates = new Map<string, Map<string, Update>>();

  constructor(region: Region, history: History, rng: Rng) {
    this.#region = region;
    this.#history = history;
    this.#rng = rng;
  }

  /** Two clients read the same row, and then both try to update it. */
  async step(): Promise<void> {
    const agent = this.#region.random(this.#rng);
    const key = `conditional-${agent.name}`;
    const { ready, unconfirmed } = await agent.host.readiness();
    if (!ready || unconfirmed === true) return; // The agent may have old rows, and says so.
    const found = await readRow(agent, key).catch(() => "unreachable" as const);
    if (found === "unreachable") return;
    await Promise.all([this.#update(key, agent, found), this.#update(key, agent, found)]);
  }

  check(rows: Rows): string[] {
    return [...this.#updates].flatMap(([key, updates]) => {
      const behind = new Set<string>();
      for (let id = rows.get(key)?.role ?? ""; id !== ""; id = updates.get(id)?.read ?? "") behind.add(id);
      const invented = [...behind].filter(
        (id) => updates.get(id)?.write.outcome !== "acknowledged" && updates.get(id)?.write.outcome !== "unknown",
      );
      // Another disk of the agent may have lacked a write that reached only some agents in time.
      const lost = [...updates.values()].filter(
        ({ write }) => isKept(write) && !write.wasLate && !behind.has(write.id),
      );
      return [
        ...invented.map((id) => `refused or never written: ${key} with ${id}`),
        ...lost.map(({ write, read }) => `lost update: ${key} with ${write.id}, which had replaced ${read}`),
      ];
    });
  }

  async #update(key: string, agent: Write["agent"], found: Found | undefined): Promise<void> {
    const read = found?.row.role ?? "";
    const condition = found === undefined ? ({ "if-none-match": "*" } as const) : { "if-match": found.etag };
    const updates = this.#updates.get(key) ?? new Map<string, Update>();
    this.#updates.set(key, updates);
    const write = await this.#history.send(agent, async (id) => {
      return putRow(agent, { id: key, app: "conditional", worker: agent.name, role: id, address: read }, condition);
    });
    updates.set(write.id, { write, read });
  }
}
